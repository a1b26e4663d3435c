"""Know what the releases of dqlite do wrong, refuse what would crash them, and work around the rest."""
