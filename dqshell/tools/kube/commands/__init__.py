"""The commands for Kubernetes' objects. They read and write the table `kine` directly, so they need no API server.

objects.py (`kube get`), object_history.py, top.py with top_watch.py, and export.py only read. write.py has the commands
that write, and carrying_out.py their common steps. kube_options.py opens the table, on a cluster or in files.
"""
