"""The work of one step, which both Python services share. SIGUSR2 prints the number of executions."""

import asyncio
import signal

executions = 0


def report_on_signal():
    asyncio.get_running_loop().add_signal_handler(signal.SIGUSR2, lambda: print("executions", executions, flush=True))


def step(request):
    global executions
    executions += 1
    return request["sum"] + request["add"]
