"""The suite that both SDKs must pass. `run.py` runs it."""
