"""The Python application of the ledger suite."""
