"""What the operating system provides: signals and waiting, threads, streams, files and directories."""
