"""The ledger suite: one scenario under each common kind of application server, behind nginx, while a node is killed."""
