"""The commands for Kubernetes' objects in the table `kine`.

MicroK8s and Canonical Kubernetes keep all objects in this table of a dqlite database. `dqshell kube` reads and writes
it directly, so it works without an API server. The work is done in tools/kube/, whose docstring explains the table.

objects.py (`kube get`), history.py, top.py with watch.py, and export.py only read. write.py has the commands that
write, and carrying_out.py their common steps. options.py opens the table, on a cluster or in files.
"""
