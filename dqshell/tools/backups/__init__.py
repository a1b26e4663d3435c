"""Copy databases out of a cluster and back: dump, backup, restore."""
