"""Take nodes out of service and back, one alone or all in turn."""
