#!/bin/sh
# Starts dqshell with the Python that came with it. This file may be called through a symbolic link.
# It sets no variable, because the pager and other programs would inherit the change.
set -- "$(command -p readlink -f -- "$0")" "$0" "$@"
exec "${1%/*/*}/libexec/python" -Ic 'import sys; del sys.argv[:2]; from dqshell.start import main; main()' "$@"
