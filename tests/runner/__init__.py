"""The program behind ./test."""
