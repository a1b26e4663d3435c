r"""Import files into tables: `dqshell import`, `.import` and `\copy`.

An import has two steps, and file_import.py leads through both. docs/reference/import.md has their rules.

1. survey.py reads the file, and decides its form and its columns. It refuses what is ambiguous, and writes nothing.

       separators.py   what divides the fields
       backslashes.py  what backslashes and quotes mean
       header_row.py   where the table begins, and whether its first record names the columns
       numbers.py      which columns have numbers, and how these are written
       blobs.py        where hex digits are a blob
       shapes.py       whether each record has the right number of fields

2. file_loader.py inserts the records in batches, and knows how far it came. A record, such as a line of csv, consists
   of fields, and becomes a row in these stages:

       ImportSource  the bytes of a file, a pipe or a command
       Text          the same, unpacked and in UTF-8
       Records       its records, one by one, or many as a Pack of rows if they are ordinary; a class for each format
       RowMaker      converts both to rows, and finds the bad records among them
       Bulk          sends the rows (driver/bulk/)

on_conflict.py and lookalikes.py are for --on-conflict. like_sqlite3.py is the `.import` of scripts.
"""
