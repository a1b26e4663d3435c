"""The commands for Kubernetes' objects in the table `kine`."""
