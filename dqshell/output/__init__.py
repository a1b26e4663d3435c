"""Write results to stdout, everything else to stderr, and ask questions.

Commands do all of this through one `Console`, whose parts are in console.py, notices.py and asking.py. The package
`render` has the formats of results. error_text.py and caret.py word an error, and wrapping.py, fitting.py and
remaining_steps.py lay text out for a terminal. output_file.py sends results to a file or a command, progress_line.py
shows progress, question.py checks the cluster again after a question, and recent.py remembers the outcomes of the last
statements.
"""
