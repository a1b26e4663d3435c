"""Commands about dqshell itself: its configuration, its codes, its sandbox."""
