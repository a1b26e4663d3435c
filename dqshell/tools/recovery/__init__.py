"""Inspect and recover the data directories of stopped nodes.

`inspect` says what a directory has, and what is wrong with it; node_data/inspection/ finds that out. `recover` makes a
new cluster from the remaining nodes after a majority is lost. commands/ has both commands.

    node_directory, planning               read the directories, and make the plan and its text: start here
    recovery                               the plan, and whether it is safe
    other_members                          whether the old cluster still runs
    recover_directory                      replace the directory, or undo that
    recovery_steps, new_machine, placing   what the user must do afterwards
    saved_member                           a member's files in an archive; member_flaws and member_database examine them
"""
