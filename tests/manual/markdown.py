"""Finds the code blocks of a page, and the commands in them."""

import re
import textwrap
from dataclasses import dataclass

FENCE = re.compile(r"^( *)```(\S*)[^\n]*\n(.*?)^\1```$", re.MULTILINE | re.DOTALL)
PRINTS = re.compile(r"\s#\s*prints `(.+)`$")


@dataclass(frozen=True)
class Block:
    line: int
    language: str
    text: str


@dataclass(frozen=True)
class Command:
    line: str
    # The output that the page shows. It can be empty.
    output: str


def blocks_of(page: str) -> list[Block]:
    if stray := re.search(r"^[ >]*(```|~~~).*", FENCE.sub("", page), re.MULTILINE):
        raise ValueError(f"cannot find the block of the fence {stray[0]!r}; use three backticks, outside quotes")
    return [
        Block(page.count("\n", 0, found.start()) + 1, found[2], textwrap.dedent(found[3]))
        for found in FENCE.finditer(page)
    ]


def commands_of(language: str, text: str) -> list[Command]:
    """Splits a block into commands.

    In a `console` block, a command starts with `$ `, and its output follows. In an `sh` block, each line is a command,
    and can end with a comment such as "# prints `3`".
    """
    text = text.replace("\\\n", "")
    if language == "console":
        entries = (entry.partition("\n") for entry in f"\n{text}".split("\n$ ")[1:])
        return [Command(line, output) for line, _, output in entries]
    commands = []
    for line in text.splitlines():
        if line.strip() and not line.startswith("#"):
            printed = PRINTS.search(line)
            commands.append(Command(line, printed[1] if printed else ""))
    return commands
