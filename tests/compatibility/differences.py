"""The releases, and the only differences from them that are allowed."""

from __future__ import annotations

from dataclasses import dataclass

# The newest comes first.
RELEASES = [
    "de4d7f1",
    "52c5e1b",
    "a767664",
    "c5949ce",
    "242daa3",
    "ee6b721",
    "ec9dea1",
    "45629e6",
    "e150fa5",
    "d110a99",
    "0ea4518",
]

_BRIEF_SOCKET = "it watches for the socket of a refused connection, which a busy machine may never see"
_SLOW_HANDOVER = "it does not count the transfers that a quorum check adds after a slow handover"

# Tests that fail by chance, although the program is right. Each is mended in today's suite.
UNRELIABLE = {
    "tests/cli/test_choice_of_leader.py::test_the_settings_choose_the_leader": _SLOW_HANDOVER,
    "tests/cli/test_cluster_commands.py::test_a_whole_cluster_that_is_known_is_waited_for": _BRIEF_SOCKET,
    "tests/cli/test_cluster_commands.py::test_leader_is_waited_for_or_is_not": _BRIEF_SOCKET,
    "tests/cli/test_compare.py::test_an_altered_snapshot_is_found": "an old server may drop the altered WAL meanwhile",
    "tests/cli/test_copies.py::test_the_memory_that_a_copy_needs_does_not_grow_with_it": (
        "its limit includes the modules that a backup imports, so on Python 3.15 the release itself reaches it"
    ),
    "tests/cli/test_maintenance.py::test_two_operators_drain_two_nodes_at_the_same_time": (
        "if one drain is refused halfway, it demands a capital letter in the message"
    ),
    "tests/cli/test_rolling_restart.py::test_all_nodes_restart_with_few_elections_and_end_as_they_were": _SLOW_HANDOVER,
    "tests/cli/test_scripts.py::test_a_script_whose_output_is_full_can_be_resumed_as_its_error_says": (
        "if the server pauses, a later statement notices the full output"
    ),
    "tests/driver/test_guard.py::test_a_name_that_is_too_long_crashes_the_node": (
        "a node that an earlier test has restarted may only close the connection"
    ),
    "tests/driver/test_current.py::test_what_was_read_before_the_leadership_moved_is_in_doubt": (
        "in d110a99, the test before it leaves it 0.1 s for an election; test_stale_reads.py has the same test"
    ),
}


@dataclass(frozen=True)
class Difference:
    """`reason` is the wrong result of a release, which the changelog lists under "Upgrading". Or it begins with "Only
    wording", if the tests depend on the words or the layout of a text for people. That needs no entry there.

    `tests` has the tests that fail since then, under the newest release in which each one fails. The name of a test
    stands for all its parameters, and that of a file for all its tests.

    `sometimes`: whether they fail depends on the server's version or on timing, so it is no surprise if they pass.
    Also set it for a test that only `./dev released manual` runs.
    """

    reason: str
    tests: dict[str, str]
    sometimes: bool = False

    def covers(self, release: str, test: str) -> bool:
        since = RELEASES[: RELEASES.index(release) + 1]
        return any(_names(test) & set(self.tests.get(one, "").split()) for one in since)

    def needless(self, release: str, failed: set[str]) -> list[str]:
        """What is listed under this release, but has not failed."""
        names = {name for test in failed for name in _names(test)}
        return [name for name in self.tests.get(release, "").split() if name not in names and not self.sometimes]


def _names(test: str) -> set[str]:
    file, _, name = test.partition("::")
    return {file, name, name.partition("[")[0]}


DIFFERENCES = [
    Difference(
        "Only wording: hints have their steps in the order in which to take them, and a refused restore has only the "
        "advice for its file. The work that was done before an error is told in sentences.",
        {
            "de4d7f1": """test_a_voter_with_a_damaged_log_is_a_voter_again_after_the_repair
                test_the_users_own_table_gets_no_column_but_the_advice_works
                test_what_cannot_be_restored_is_said_at_once_and_comes_back_from_an_archive
                test_an_amended_error_is_a_copy_that_says_all_its_facts_in_one_order""",
        },
    ),
    Difference(
        "Only wording: a reason of `profiles`, an error of `settle`, a step of `recover` and a hint are now sentences.",
        {
            "de4d7f1": """test_profiles_shows_what_is_there_and_why_others_are_not
                test_what_is_not_kept_of_the_way_to_a_cluster_has_to_be_typed test_programs_with_go_dqlite
                test_the_names_in_a_strangers_certificate_cannot_forge_a_message""",
        },
    ),
    Difference(
        "Only wording: for `dqshell tables` and `dqshell databases`, the hint has its command on a line of its own.",
        {"de4d7f1": "test_a_question_gets_its_answer"},
    ),
    Difference(
        "Only wording: if the nodes reject our certificate, the dates and fingerprints of both need -v.",
        {"de4d7f1": "test_a_refusal_ends_with_three_and_names_both_certificates"},
    ),
    Difference(
        "Only wording: the refusal of `compare` also names `health --prove`, for whoever asks whether a voter lags.",
        {"de4d7f1": "test_the_refusal_of_compare_has_its_cause_and_one_step"},
        sometimes=True,
    ),
    Difference(
        "Only wording: on a node's machine, `undrain` says that it has caught up, where it said 'not checked'.",
        {"de4d7f1": "test_undrain_asks_for_no_copy_of_a_database_that_may_have_shrunk"},
        sometimes=True,
    ),
    Difference(
        "In a column without a type, `import` replaced a number by a text, and added texts to numbers in silence.",
        {
            "de4d7f1": """test_edits_are_applied_however_small_they_are
                test_a_header_with_another_name_gets_a_warning_and_the_options_for_it""",
        },
    ),
    Difference(
        "Only wording: in the notices of `sandbox up --tls` and `doctor`, the command has a line of its own.",
        {
            "52c5e1b": """test_a_sandbox_with_tls_is_reached_by_its_name
                test_the_cluster_of_the_environment_is_not_left_out_in_silence""",
        },
    ),
    Difference(
        "Only wording: the advice of `health` names no node to recover if this machine's voter only needs a start.",
        {"ee6b721": "test_the_manual_shows_the_health_of_a_broken_microk8s"},
    ),
    Difference(
        "A usage error took any first word for a database, and proposed a command that would create it.",
        {"52c5e1b": "test_a_backup_is_restored test_a_question_gets_its_answer"},
    ),
    Difference(
        "`export` did not say that an import would not give a value back.",
        {
            "52c5e1b": """test_a_text_with_a_nul_is_whole_or_said_to_be_cut test_a_single_nul_is_found_in_any_row
                test_nearly_as_many_columns_as_a_server_can_send""",
        },
    ),
    Difference(
        "`import` refused its own export of more than 255 columns.",
        {"52c5e1b": "test_what_cannot_be_meant_is_refused_before_anything_is_done"},
    ),
    Difference(
        "A wide result crashed the node if a bare Connection asked for it.",
        {"52c5e1b": "test_the_query_of_a_bare_connection_crashes_the_node"},
    ),
    Difference(
        "Without a known database, the removal of a stopped voter moved the leadership, which could stop the cluster.",
        {"52c5e1b": "test_a_stopped_voter_stays_if_the_others_cannot_commit[False]"},
        sometimes=True,
    ),
    Difference(
        "`import FILE TABLE` was refused with a configured database, although the usage offered it.",
        {"a767664": "test_a_corrected_import_fills_the_table_that_was_meant"},
    ),
    Difference(
        "A restore did not say that LXD, Incus and Juju go on with what they have in memory.",
        {
            "a767664": """test_a_restore_undoes_damage_to_the_certificates test_the_same_cluster_gets_exactly_the_file
                test_juju_takes_only_a_backup_of_its_present_members test_unchanged_members_get_exactly_the_file""",
        },
    ),
    Difference(
        "The archive of a spare stood still in silence, and exited with 0. These tests archive one by accident.",
        {
            "a767664": """test_a_quiet_run_does_not_remind_of_keys test_keys_are_kept_only_on_request
                test_no_file_is_replaced_by_a_bad_one[lxd] test_a_pair_stays_until_both_halves_are_renewed
                test_a_new_certificate_does_not_join_the_key_that_stays test_a_damaged_page_of_local_db_is_noticed
                test_the_archive_names_the_application_whose_files_have_gone test_verify_reads_the_saved_files
                test_a_key_in_a_public_file_is_withheld_and_leaves_an_older_archive
                test_the_keys_that_a_killed_run_has_left_are_removed""",
        },
        sometimes=True,  # `newest` leaves out one of their files, which has not changed
    ),
    Difference(
        "Only wording: the terminal's table of `nodes` called a stopped node a voter that does not lead, and "
        "the question of `transfer` and the notices of `drain` were hard to read.",
        {
            "e150fa5": "test_where_nobody_can_take_the_vote_that_is_said",
            "d110a99": "test_every_console_block_shows_what_happens[docs/operations.md] "
            "test_every_console_block_shows_what_happens[docs/tutorial.md]",
            "0ea4518": "test_every_console_block_shows_what_happens[README.md]",
        },
    ),
    Difference(
        "`archive` failed for a file of arguments that a user had shortened.",
        {"c5949ce": "test_no_file_is_replaced_by_a_bad_one"},
    ),
    Difference(
        "`health` gave steps for both of two clusters, and offered to remove a node during its reboot.",
        {
            "c5949ce": """test_of_two_clusters_both_are_saved_and_the_recovered_one_is_kept
                test_of_two_clusters_the_old_one_is_kept test_two_clusters_are_recognised_while_the_recovered_node_runs
                test_two_clusters_are_recognised_if_only_the_recovered_node_is_named
                test_a_drained_voter_that_stays_off_is_named_and_removed""",
        },
    ),
    Difference(
        "Advice deleted files, and `recover` started a node before the lost ones were kept from returning.",
        {
            "c5949ce": """test_lxd_has_its_own_names_and_no_new_addresses test_programs_with_go_dqlite
                test_inspect_names_a_wrong_file_and_recover_mends_it""",
        },
    ),
    Difference(
        "For that reason, the start is no longer step 1. This test then takes the second of its nodes for the voter.",
        {"c5949ce": "test_two_of_five_go_on"},
        sometimes=True,
    ),
    Difference(
        "An archive trusted a member's files by their names. These tests use the text 'x' as keys and certificates.",
        {
            "242daa3": """test_keys_are_kept_only_on_request test_the_files_of_a_former_member_do_not_count
                test_an_older_archive_gets_no_promise_until_the_next_run""",
        },
    ),
    Difference(
        "`archive` exited with 0 although a file that it had saved was lost on the machine.",
        {"242daa3": "test_a_complete_copy_is_not_replaced_by_an_incomplete_one"},
    ),
    Difference(
        "The printed `systemctl start` of LXD or Incus could hang, and start nothing.",
        {"242daa3": "test_lxd_has_its_own_names_and_no_new_addresses test_what_the_user_names_counts_for_a_copy"},
    ),
    Difference(
        "A script went on after Ctrl-C had ended its watch.",
        {"242daa3": "test_a_dot_command_in_a_pipe_writes_the_same_json"},
    ),
    Difference(
        "Settings were added, such as warn_long; this test allows no more.",
        {"ee6b721": "test_every_setting_is_shown_with_its_origin"},
        sometimes=True,  # `newest` leaves it out while its file is unchanged
    ),
    Difference(
        "Fields, settings and errors were missing. They were added after the others; these tests allow no more.",
        {
            "ec9dea1": """test_nodes_in_json_has_a_fixed_set_of_keys_for_every_node
                test_nodes_in_other_formats_shows_the_same test_the_dot_commands_do_the_same_as_the_commands
                test_a_cluster_that_is_well_exits_with_0
                test_a_dry_run_and_a_run_without_yes_change_nothing""",
            "e150fa5": "test_a_program_gets_an_object_for_each_directory test_every_class_of_a_failure_has_a_row",
            "d110a99": "test_the_tree_in_the_docstring_is_the_tree",
        },
    ),
    Difference(
        "Kubernetes could delete again what a custom resource owns. Such an object now gets its owner by a second row.",
        {"ec9dea1": "test_a_definition_comes_back_with_its_objects_and_what_they_owned"},
    ),
    Difference(
        "Harmless input was refused, and now works.",
        {
            "45629e6": "test_a_mistyped_table_is_an_error",
            "e150fa5": """test_a_key_that_comes_late_is_refused_with_its_line test_a_setting_of_sqlite3_is_not_ignored
                test_a_write_and_a_database_belong_together""",
            "d110a99": """test_sql_where_the_database_belongs_is_no_database
                test_sql_behind_a_named_cluster_is_not_taken_for_a_database""",
            "0ea4518": """test_a_file_in_another_format_is_not_taken_for_csv
                test_an_object_without_keys_names_no_columns""",
        },
    ),
    Difference(
        "Some test writes made a database, which ruined older members. The one kind that is left drops no table.",
        {"ec9dea1": "test_maintenance_and_recovery_log_their_steps"},
    ),
    Difference(
        "On dqlite 1.18.2 and later, a result that was dropped, or flowed for longer than --wait, was given up.",
        {
            "ec9dea1": """test_a_result_without_an_end_is_cut_off_with_a_notice
                test_rows_that_nobody_reads_take_the_transaction_along_and_that_is_said""",
        },
        sometimes=True,
    ),
    Difference(
        "On dqlite 1.18.2 and later, time alone ended the read transaction of a program.",
        {"ec9dea1": "test_a_forgotten_connection_with_unread_rows_ends_no_node"},
        sometimes=True,
    ),
    Difference(
        "An undo with --partial that restored nothing exited with 0.",
        {"ec9dea1": "test_an_undo_through_the_pipe_is_whole_or_nothing"},
    ),
    Difference(
        "A backup that had a text with a NUL could not be restored.",
        {"45629e6": "test_a_file_with_a_nul_in_a_text_is_refused_whole"},
    ),
    Difference(
        "A drain of the leader made a fourth voter before it moved the leadership, which stopped writes for seconds.",
        {"45629e6": "test_the_vote_and_the_leadership_go_and_the_vote_comes_back"},
    ),
    Difference(
        "A word that is neither a command nor a database did nothing, and exited with 0, also before `&& reboot`.",
        {"45629e6": "test_a_mistyped_command_without_input_is_no_success"},
    ),
    Difference(
        "Pods came back with a namespace, as running and with their old addresses. Now controllers make new ones.",
        {"45629e6": "test_a_namespace_comes_back_with_what_it_had_and_owners_first"},
    ),
    Difference(
        "Damage to the first line of an archive's file went unnoticed. The release cannot read the new checksum.",
        {"e150fa5": "tests/archive/test_archive.py test_a_damaged_snapshot_is_named_with_the_way_around_it"},
    ),
    Difference(
        "A message named a node in decimal, which could not be found among the hexadecimal ids on the screen.",
        {"e150fa5": "test_a_cluster_yaml_that_disagrees_with_the_cluster_is_noticed"},
    ),
    Difference(
        "A mistyped database looked like an empty one, and came into being.",
        {
            "e150fa5": "test_nothing_at_all_is_fine",
            "d110a99": "test_whatever_writes_into_an_empty_database_is_announced",
            "0ea4518": "test_insecure_is_refused_where_nobody_sees_it",
        },
    ),
    Difference(
        "A parameter without a value was taken for NULL.",
        {"d110a99": "test_a_mistyped_command_is_not_told_that_an_address_is_bad_sql"},
    ),
    Difference(
        "Imported numbers were text, so that 9 was more than 10, and an exported NULL came back as an empty text.",
        {
            "d110a99": """test_all_of_these_are_the_same_table test_what_was_found_out_is_said
                test_a_table_that_is_missing_gets_its_columns_from_the_first_record
                test_values_go_into_typed_columns_as_they_are_meant
                test_texts_become_what_they_mean_in_a_boolean_or_a_date""",
        },
    ),
    Difference(
        "REALs lost digits, and blobs were cut at their first zero byte, as in sqlite3.",
        {
            "d110a99": """test_every_value_looks_as_in_sqlite3_in_every_mode test_long_results_look_as_in_sqlite3_too
                test_the_options_of_a_mode_go_with_f test_what_comes_back_is_what_sqlite3_holds
                test_neither_the_locale_nor_a_missing_buffer_makes_a_difference""",
        },
    ),
    Difference(
        "A REAL could be stored in a DATETIME column, and crashed the node that read it. Now the schema is read before "
        "a write, so a frozen node gets only that question, and the outcome is 'not applied' instead of 'unknown'.",
        {
            "0ea4518": """tests/cli/test_export.py tests/cli/test_interrupt.py
                test_124_a_frozen_leader_with_a_limit_for_statements""",
        },
    ),
    Difference(
        "After a refused BEGIN, the statements of the transaction could run without one.",
        {"0ea4518": "test_where_it_is_not_allowed_nothing_runs_at_all"},
    ),
    Difference(
        "VACUUM kept old servers from ever making a snapshot again.",
        {"0ea4518": "test_what_cannot_be_wrapped_is_sent_by_itself"},
        sometimes=True,
    ),
    Difference(
        "Exit code 7 said that nothing was changed, although some steps were done.",
        {"0ea4518": "test_two_operators_drain_two_nodes_at_the_same_time"},
        sometimes=True,
    ),
]
