"""Sort SQLite's PRAGMAs by what they do.

Their syntax does not tell: `PRAGMA table_info(t)` only reads, `PRAGMA foreign_keys(1)` sets something on the
connection, and `PRAGMA user_version(1)` writes to the database. statement.py looks the name up in these sets, to decide
whether a PRAGMA may change something, and whether it returns rows. A name can be in several sets.
"""

# PRAGMAs that only read, with or without an argument.
READING_PRAGMAS = frozenset(
    "collation_list compile_options database_list foreign_key_check foreign_key_list freelist_count function_list "
    "index_info index_list index_xinfo integrity_check module_list page_count pragma_list quick_check table_info "
    "table_list table_xinfo data_version".split()
)
# PRAGMAs that do something even without an argument.
ACTING_PRAGMAS = frozenset("delete_database incremental_vacuum optimize shrink_memory wal_checkpoint".split())
# PRAGMAs that return columns even when they set something (SQLite, src/pragma.h, PragFlg_Result0 and NoColumns).
ANSWERING_PRAGMAS = READING_PRAGMAS | frozenset(
    "analysis_limit busy_timeout hard_heap_limit journal_mode journal_size_limit locking_mode max_page_count "
    "mmap_size optimize secure_delete soft_heap_limit threads wal_autocheckpoint wal_checkpoint".split()
)
# PRAGMAs that change a setting of the connection, and no file.
LOCAL_PRAGMAS = frozenset(
    "analysis_limit automatic_index busy_timeout cache_size cache_spill case_sensitive_like cell_size_check "
    "checkpoint_fullfsync count_changes defer_foreign_keys empty_result_callbacks foreign_keys full_column_names "
    "fullfsync ignore_check_constraints journal_size_limit legacy_alter_table locking_mode max_page_count "
    "mmap_size query_only read_uncommitted recursive_triggers reverse_unordered_selects secure_delete "
    "short_column_names synchronous temp_store threads trusted_schema wal_autocheckpoint writable_schema".split()
)
# PRAGMAs that write to the database, as part of a transaction.
WRITING_PRAGMAS = frozenset(("application_id", "user_version"))
# PRAGMAs that newer servers deny, some only with an argument (dqlite src/vfs.c, vfsAuthorizer).
DENIED_PRAGMAS = frozenset(
    "busy_timeout journal_mode locking_mode page_size read_uncommitted synchronous wal_autocheckpoint "
    "wal_checkpoint".split()
)
# PRAGMAs that can only be set, and never return columns.
SILENT_PRAGMAS = frozenset(("case_sensitive_like",))
