"""Read the header of an SQLite database: the start of its first page (https://sqlite.org/fileformat2.html).

dqlite replicates whole pages, so a snapshot or an entry with page 1 tells the size of its database without any SQL.

`is_older` uses that to notice files from an older copy of a data directory. Without auto_vacuum, only VACUUM shrinks a
database, and VACUUM raises the version of the schema. So a header with 40 pages and version 7 cannot follow one with 50
pages and version 7.
"""

MAGIC = b"SQLite format 3\0"
HEADER_SIZE = 100
WITH_JOURNAL, WITH_WAL = b"\1\1", b"\2\2"

# The offsets of fields. Numbers are big-endian.
JOURNAL_MODE_OFFSET = 18  # 2 bytes: WITH_JOURNAL or WITH_WAL
# 4 bytes; increases with each transaction. SQLite forgets the pages that it has read when this changes.
CHANGE_COUNTER_OFFSET = 24
FREE_LIST_OFFSET = 32  # 4 bytes: the first page of the list
SCHEMA_VERSION_OFFSET = 40  # 4 bytes
AUTO_VACUUM_OFFSET = 52  # 4 bytes; 0 unless the database shrinks by itself
ENCODING_OFFSET = 59  # 1 byte
VERSIONS_OFFSET = 92  # 8 bytes: a copy of the change counter, and the version of the SQLite that wrote last


def page_size(first_page: bytes) -> int:
    """The size of a database's pages."""
    size = int.from_bytes(first_page[16:18], "big")
    return 1 << 16 if size == 1 else size  # 65536 does not fit into two bytes


def page_count(first_page: bytes) -> int:
    """The size of the database in pages; 0 if PRAGMA delete_database emptied it."""
    return int.from_bytes(first_page[28:32], "big")


def is_blank(first_page: bytes) -> bool:
    """Whether nothing was ever written to the database: it has no schema version, user_version or application_id."""
    return not any(
        first_page[SCHEMA_VERSION_OFFSET : SCHEMA_VERSION_OFFSET + 4] + first_page[60:64] + first_page[68:72]
    )


def written_by(first_page: bytes) -> int:
    """The version of the SQLite that wrote the page, such as 3040001."""
    return int.from_bytes(first_page[96:100], "big")


def is_older(first_page: bytes, other: bytes) -> bool:
    """Whether a first page cannot have followed the other one: the database is smaller, and no VACUUM explains it."""
    if not 0 < page_count(first_page) < page_count(other) or any(other[AUTO_VACUUM_OFFSET : AUTO_VACUUM_OFFSET + 4]):
        return False
    # A VACUUM increases the version of the schema. The numbers are big-endian, so their bytes can be compared.
    schema_version = slice(SCHEMA_VERSION_OFFSET, SCHEMA_VERSION_OFFSET + 4)
    return first_page[schema_version] <= other[schema_version]


def database_size(first_page: bytes) -> int:
    """The size of the database in bytes."""
    return len(first_page) * page_count(first_page)
