"""The commands `import` and `export`, the dot-commands `.import` and `.dump`, and psql's command that copies rows."""
