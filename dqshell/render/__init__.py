"""Turn rows into text in many formats, while they arrive. Independent of databases and terminals.

A format is called a mode, as in sqlite3. `open_renderer` in renderer.py takes the `Settings` of format_settings.py, and
returns the `Renderer` for their mode, which then gets the rows of one result, a page at a time.

    delimited          list, csv, tsv and other modes with separators; html
    table, auto        aligned columns; cell_lines.py breaks their cells into lines
    lines              one value per line
    json_text          json and jsonl
    literals           SQL
    sheet, tabulated   xlsx, and the formats of the package tabulate

conversions.py turns a REAL or a blob into text for all of them, and value_text.py makes a text safe for a terminal.
formulas.py keeps a spreadsheet from running a text.
"""
