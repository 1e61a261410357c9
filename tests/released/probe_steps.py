"""The steps from which probes are built. `run_probe` in `check.py` runs them."""

from __future__ import annotations

from typing import Any

from nodes import instance

Step = dict[str, Any]
# The steps of each probe, by its title.
Probes = dict[str, list[Step]]


def path(to: str, more: str = "") -> str:
    name, key = to.split("/", 1)
    return instance(name, key, more)


def send(to: str, message: Any) -> Step:
    return {"ask": ["POST", path(to, "/messages"), message]}


def then(to: str, **view: Any) -> Step:
    return {"until": path(to), "answer": view}


def ends(to: str, result: Any, *messages: Any) -> list[Step]:
    return [*(send(to, message) for message in messages), then(to, status="completed", result=result)]


def method(name: str, *arguments: Any) -> dict[str, Any]:
    return {"type": name, "args": list(arguments)}


def replies(to: str, message: Any, answer: Any) -> Step:
    return {"ask": ["POST", path(to, "/messages?wait=reply"), message], "answer": answer}


def output(to: str, *messages: Any) -> Step:
    return {"until": path(to, "/outbox"), "answer": {"messages": [{"message": message} for message in messages]}}
