"""Check what a status probe cannot show: that writes succeed, a node has caught up, and its application is back."""
