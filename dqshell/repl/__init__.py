"""Provide the interactive prompt. Only this package imports prompt_toolkit and pygments.

opening.py is the entry point, and app.py has the loop: `editor` reads an input, `runner` passes it to the interpreter
that also runs scripts, and `console` shows the result. Meanwhile, `background` watches the cluster.

    reading input    editor, keys, input_history; input (whether it is complete), paste (what an error drops)
    completion       completer, cursor_context, keywords; schema_names (the names in the database)
    display          appearance (greeting, prompt and toolbar), highlighting, lexer, pager, lock_warnings
"""
