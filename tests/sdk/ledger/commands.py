"""The parts of the scenario that `troupe` commands perform. Each command begins before the fault and outlasts it."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

from sdk.ledger.parts import BURST_LINES, LIVE_LINES, check_live
from sdk.ledger.trial import Entry, Trial
from sdk.stage import Program, check, check_equal


class Command:
    """A `troupe` command that uses the proxy, and prints JSON."""

    def __init__(self, trial: Trial, *arguments: str | Entry) -> None:
        self.trial = trial
        words = [each if isinstance(each, str) else json.dumps(each) for each in arguments]
        self.name = f"troupe {' '.join(words)}"
        command: list[str | Path] = [trial.stage.deployment.troupe, *words, "--output", "json"]
        self.program: Program = trial.stage.start("client", command, trial.variables, may_exit=True)

    def check_running(self) -> None:
        check(self.program.is_running(), f"`{self.name}` exited with {self.program.poll()}: {self.program.messages()}")

    def lines(self) -> list[Any]:
        """Returns the values that the running command has printed, without its warnings."""
        self.check_running()
        *lines, _partial = self.program.log.read_text().split("\n")
        return [json.loads(line) for line in lines if line.startswith("{")]

    def value(self) -> Any:
        """Waits for the command to succeed, and returns the object that it printed."""
        status, text = self.trial.stage.exit_status(self.program), f"\n{self.program.messages()}"
        check(status == 0, f"`{self.name}` exited with {status}:{text}")
        return json.JSONDecoder().raw_decode(text, text.index("\n{") + 1)[0]


def outlast_clearing(trial: Trial, entry: Entry, command: Command) -> Any:
    trial.wait(f"the bank to hold {entry['id']}", lambda: trial.is_booked(entry) or not command.program.is_running())
    command.check_running()
    trial.midway()
    return command.value()


def call(trial: Trial, _: None) -> None:
    wallet = trial.key("call")
    entry = trial.ledger.entry(wallet)
    command = Command(trial, "call", f"Wallet/{wallet}", "wire", entry)
    trial.ledger.check_reply(wallet, entry, outlast_clearing(trial, entry, command))


def send(trial: Trial, _: None) -> None:
    key = trial.key("send")
    entry = trial.ledger.entry(key)
    command = Command(trial, "send", f"Transfer/{key}", entry, "--wait", "outcome")
    trial.ledger.check_result(entry, outlast_clearing(trial, entry, command)["outcome"]["result"])


def start(trial: Trial, _: None) -> None:
    key = trial.key("start")
    entry = trial.ledger.entry(key)
    command = Command(trial, "start", "Transfer", "--key", key, "--config", entry, "--wait", "outcome")
    trial.ledger.check_result(entry, outlast_clearing(trial, entry, command)["outcome"]["result"])


def result(trial: Trial, _: None) -> None:
    key = trial.key("result")
    entry = trial.ledger.entry(key)
    Command(trial, "start", "Transfer", "--key", key, "--config", entry).value()
    command = Command(trial, "result", f"Transfer/{key}", "--wait")
    trial.ledger.check_result(entry, outlast_clearing(trial, entry, command))


def follow(trial: Trial, name: str, route: str, number: Callable[[Any], int]) -> None:
    key = trial.key(name)

    def write(lines: int) -> None:
        Command(trial, "send", f"Statement/{key}", {"lines": lines}, "--wait", "turn").value()

    write(0)
    command = Command(trial, name, f"Statement/{key}", "--follow")
    check_live(trial, f"{key}/{route}", lambda: write(1), lambda: len(command.lines()))
    trial.midway()
    # A turn keeps a limited number of log lines.
    for _ in range(10):
        write(BURST_LINES // 10)
    trial.await_gate()
    write(1)
    expected = list(range(LIVE_LINES + BURST_LINES + 1))
    trial.wait(f"the last line of `{command.name}`", lambda: expected[-1] in map(number, command.lines()))
    check_equal(list(map(number, command.lines())), expected, f"the lines of `{command.name}`")


def outbox(trial: Trial, _: None) -> None:
    follow(trial, "outbox", "outbox", lambda line: line["message"])


def logs(trial: Trial, _: None) -> None:
    follow(trial, "logs", "history", lambda line: int(line["line"]))


def watch(trial: Trial, _: None) -> None:
    wallet = trial.key("watch")
    balances = [0]
    command = Command(trial, "watch", "Balance", json.dumps([wallet]))

    def values() -> list[int]:
        return [line["value"] for line in command.lines()]

    def deposit() -> None:
        entry = trial.ledger.entry(wallet)
        trial.ledger.check_reply(wallet, entry, Command(trial, "call", f"Wallet/{wallet}", "deposit", entry).value())
        balances.append(balances[-1] + entry["cents"])

    trial.wait("the first value", values)
    check_live(trial, "/reactive/Balance", deposit, lambda: len(values()) - 1)
    trial.midway()
    trial.await_gate()
    deposit()
    trial.wait("the last value", lambda: balances[-1] in values())
    check_equal(values(), balances, "the watched values")


ALL: list[Callable[[Trial, None], None]] = [call, send, start, result, outbox, logs, watch]
