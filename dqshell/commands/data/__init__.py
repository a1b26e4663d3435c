"""Commands that copy, compare, import and export data."""
