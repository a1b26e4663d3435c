"""Check what a look cannot show: that writes succeed, that a node has caught up, and that its application is back."""
