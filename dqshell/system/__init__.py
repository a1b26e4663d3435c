"""What knows nothing of dqlite: signals and waiting, threads, streams, files and directories, and a sort."""
