"""Read files into tables, and write tables and databases to files."""
