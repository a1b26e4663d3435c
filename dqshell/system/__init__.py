"""System code that is independent of dqlite: signals and waiting, threads, streams, files, and a topological sort."""
