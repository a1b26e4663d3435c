"""How dqshell.pyz starts: this is its __main__.py.

The archive has all modules as source, and compiled for some versions of Python in a folder for each. Compiling them
takes a second, at each start.
"""

import sys

if sys.version_info < (3, 10):  # noqa: UP036
    sys.exit("dqshell needs Python 3.10 or newer, and this is %d.%d" % sys.version_info[:2])  # noqa: UP031

sys.path.insert(0, "{}/{}.{}".format(sys.path[0], *sys.version_info))

from dqshell.start import main

main()
