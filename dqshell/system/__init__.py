"""Provide what dqshell needs from the operating system. Nothing here speaks dqlite's protocol.

waiting   interrupts.py (begin there: it explains Ctrl-C), clock.py, deadline.py, threads.py, progress.py
streams   environment.py, keyboard.py, backlog.py, decoding.py
files     atomic_file.py, small_files.py, state_file.py, scratch_folder.py, compression.py, mounts.py
users     directories.py, user_files.py, ownership.py: where files belong, also under sudo
advice    next_step.py: the steps that messages suggest
sorting   ordering.py
logging   module_log.py
"""
