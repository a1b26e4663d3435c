"""Look at a cluster: ask its nodes, combine their answers, and judge its health. Nothing here changes it."""
