"""Read files into tables, and write tables and databases to files.

    commands/        the commands and dot-commands
    importing/       `dqshell import` and `.import`
    exporting        `dqshell export`: a table or a query, as csv, JSON and other formats
    dumping          `.dump`: a database as SQL

An export and a dump get their rows through `consistent_read`, which reads them as of one moment, and `nul_texts`, which
fetches the texts that a server would cut off.

An import should give back what was exported. `column_kinds` has the rules on column types that both sides follow,
`marked_texts` keeps apart values that would look alike, `lossy_values` warns of those that may change all the same, and
`marks` notes on a file what its content does not show.
"""
