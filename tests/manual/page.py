"""The test of one page: its code blocks, a directory, a terminal, and a port for a node."""

import json
import re
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from markdown import Block, Command, blocks_of, commands_of
from shell import Outcome, Shell, contains, has_lines
from testbed import HOST, ROOT, Failure, Testbed, environment, plain_request, until

# A reader runs these commands in another terminal.
SERVER = re.compile(r"troupe (dev|node)\b(?!.*(--print-config|&))")

PageTest = Callable[["Page"], None]
TESTS: dict[str, PageTest] = {}


def covers(*paths: str) -> Callable[[PageTest], PageTest]:
    """Registers a function as the test of the pages with these paths in the repository."""

    def register(test: PageTest) -> PageTest:
        for path in paths:
            if TESTS.setdefault(path, test) is not test:
                raise Failure(f"{path} has two tests")
        return test

    return register


class Page:
    def __init__(self, path: str, troupe: Path, testbed: Testbed) -> None:
        self.path = path
        self.troupe = troupe
        self.testbed = testbed
        self.text = (ROOT / path).read_text()
        self.blocks = blocks_of(self.text)
        self.unused = set(self.blocks)
        self.not_run: dict[Block, str] = {}
        self.port = next(testbed.ports)
        self.url = f"http://{HOST}:{self.port}"
        # Placeholders, hosts and ports in the page, and their values in the test.
        self.replacements = {"127.0.0.1:7070": f"{HOST}:{self.port}", "localhost:7070": f"{HOST}:{self.port}"}
        self.directory = testbed.directory / "project"
        programs = testbed.directory / "bin"
        self.logs = testbed.directory / "commands"
        for directory in (self.directory, programs, self.logs):
            directory.mkdir()
        (programs / "troupe").symlink_to(troupe)
        # curl hides its progress meter only if it writes to a terminal.
        (testbed.directory / ".curlrc").write_text("no-progress-meter\n")
        variables = {
            "PATH": f"{programs}:{environment()['PATH']}",
            "HOME": str(testbed.directory),
            "TROUPE_HTTP": f"{HOST}:{self.port}",
            "TROUPE_URL": self.url,
        }
        self.terminal = Shell(self.directory, self.logs, variables)

    def find(self, excerpt: str) -> Block:
        found = [block for block in self.blocks if excerpt in block.text]
        if len(found) != 1:
            raise Failure(f"{len(found)} blocks contain {excerpt!r}; expected one")
        return found[0]

    def take(self, block: Block | str, replace: Mapping[str, str] | None = None) -> str:
        """Returns the text of a block, or of the only one that contains an excerpt. The caller must run it."""
        found = block if isinstance(block, Block) else self.find(block)
        self.unused.discard(found)
        text = found.text
        for placeholder, value in {**(replace or {}), **self.replacements}.items():
            text = text.replace(placeholder, value)
        return text

    def cannot_run(self, excerpt: str, reason: str) -> None:
        """Reports a block that needs more than a test can provide, such as a cloud account."""
        block = self.find(excerpt)
        self.unused.discard(block)
        self.not_run[block] = reason

    def write(self, name: str, text: str) -> None:
        """Writes a file relative to the terminal's current directory."""
        path = Path(self.run("pwd").strip(), name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

    def run(self, line: str, status: int = 0) -> str:
        """Runs a command of the test, and returns its standard output."""
        return self.execute(Command(line, ""), status).stdout

    def run_block(self, block: Block | str, replace: Mapping[str, str] | None = None, status: int = 0) -> str:
        """Runs the commands of a block, checks the output that it shows, and returns all standard output.

        `status` is the exit status of the last command. The others must succeed.
        """
        found = block if isinstance(block, Block) else self.find(block)
        *first, last = commands_of(found.language, self.take(found, replace))
        outcomes = [*(self.execute(command, 0) for command in first), self.execute(last, status)]
        return "".join(outcome.stdout for outcome in outcomes)

    def run_tests(self, source: str, name: str = "example.test.ts") -> None:
        """Runs a file with `troupe test`."""
        self.write(name, source)
        report = json.loads(self.run(f"troupe test {name} --timeout 120000 --output json"))
        if report["passed"] == 0:
            raise Failure(f"{name} has no test")

    def get(self, path: str) -> Any:
        status, text = plain_request(self.port, "GET", path)
        if status != 200:
            raise Failure(f"{path} returned {status}: {text}")
        return json.loads(text)

    def wait_for(self, line: str, expected: str) -> None:
        """Repeats a command until its output contains `expected`."""
        until(f"`{line}` to print {expected}", lambda: contains(self.terminal.execute(line).stdout, expected))

    def execute(self, command: Command, status: int) -> Outcome:
        if SERVER.match(command.line):
            return self.start_server(command)
        outcome = self.terminal.execute(command.line)
        output = outcome.stdout + outcome.stderr
        if outcome.status != status:
            raise Failure(f"$ {command.line}\nexited with {outcome.status} instead of {status}\n{output}")
        if not has_lines(output, command.output):
            raise Failure(f"$ {command.line}\n--- the page shows\n{command.output}\n--- actual\n{output}")
        return outcome

    def start_server(self, command: Command) -> Outcome:
        """Starts a node as the job `$server`, and waits until it serves; for `troupe dev`, until it has deployed."""
        log = self.logs / f"server-{self.terminal.count}"
        outcome = self.terminal.execute(f"{{ exec {command.line}\n}} >{log} 2>&1 & server=$!")

        def is_serving() -> bool:
            if self.terminal.execute("kill -0 $server").status != 0:
                raise Failure(f"$ {command.line}\nhas exited\n{log.read_text()}")
            if plain_request(self.port, "GET", "/readyz")[0] != 200:
                return False
            is_deployed = "troupe node" in command.line or re.search(r'(?i)deployed|"ready"', log.read_text())
            return bool(is_deployed) and has_lines(log.read_text(), command.output)

        try:
            until(f"`{command.line}` to serve", is_serving)
        except Failure as failure:
            raise Failure(f"{failure}\n{log.read_text()}") from None
        return outcome

    def stop_server(self) -> None:
        self.run("kill $server && wait $server")
