"""Tests that the runner counts only what has run and passed."""

import contextlib
import io
import os
import tempfile
import unittest
from pathlib import Path

from .arguments import read_request
from .checks import ROOT, Check
from .context import Context, Options
from .drills import DRILLS
from .main import run_suite, summarize
from .progress import Progress
from .rust import Group, group_of, tests_in
from .tools import require


def shell(name, script, **options):
    return Check(name, ["sh", "-c", script], **options)


class RunnerTest(unittest.TestCase):
    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = Path(directory.name)

    def outcome(self, suite, **options):
        """Returns the last line and the exit code."""
        with contextlib.redirect_stdout(io.StringIO()) as output:
            report = run_suite("sample", suite, Context("sample", Options(**options), self.directory))
            code = summarize([report], [])
        return output.getvalue().splitlines()[-1], code

    def outcome_of(self, *checks, **options):
        return self.outcome(lambda context: context.run(*checks), **options)

    def test_a_known_fault_does_not_count_as_passed(self):
        outcome = self.outcome_of(shell("good", "true"), shell("known_fault_one", "true"))
        self.assertEqual(outcome, ("1 passed, 0 failed, 1 expected to show a known fault", 0))

    def test_every_kind_of_failure_counts_and_the_other_checks_still_run(self):
        for check in [
            shell("assertion", "exit 101"),
            shell("unavailable", "exit 3"),
            shell("crash", "kill -KILL $$"),
            shell("hang", "sleep 600", timeout_seconds=0),
            shell("repeated", "echo once more", forbidden="once more"),
            shell("known_fault_fixed", "false"),
            Check("missing", ["no-such-program"]),
        ]:
            with self.subTest(check.name):
                self.assertEqual(self.outcome_of(check, shell("good", "true")), ("1 passed, 1 failed", 1))

    def test_a_timeout_is_not_retried(self):
        self.outcome_of(shell("slow", "echo run >>runs; echo 'TIMEOUT: a leader'; exit 101", directory=self.directory))
        self.assertEqual((self.directory / "runs").read_text(), "run\n")

    def test_an_ignored_rust_test_fails(self):
        binary = self.directory / "binary"
        binary.write_text("#!/bin/sh\necho 'a::b: test'; echo 'test result: ok. 0 passed; 0 failed; 1 ignored'")
        binary.chmod(0o755)
        [test] = tests_in(str(binary), self.directory, "crate/unit")
        self.assertEqual(self.outcome_of(test), ("0 passed, 1 failed", 1))

    def test_a_missing_tool_and_an_empty_selection_fail(self):
        self.assertEqual(self.outcome(lambda _: require("no-such-program")), ("0 passed, 1 failed", 1))
        self.assertEqual(self.outcome_of(shell("good", "true"), filters=["typo"]), ("0 passed, 1 failed", 1))
        self.assertEqual(self.outcome_of(shell("good", "true"), filters=["good", "typo"]), ("1 passed, 1 failed", 1))

    def test_the_servers_of_a_check_end_with_it(self):
        os.mkfifo(self.directory / "pipe")
        pipe = os.open(self.directory / "pipe", os.O_RDONLY | os.O_NONBLOCK)
        self.addCleanup(os.close, pipe)
        self.outcome_of(shell("leak", "exec >pipe; (sleep 60; echo alive) &", directory=self.directory))
        os.set_blocking(pipe, True)
        self.assertEqual(os.read(pipe, 10), b"")

    def test_only_a_pass_on_the_same_code_is_remembered(self):
        path = self.directory / "results.json"
        Progress(path, "first").record("lint", True)
        Progress(path, "first").record("sdk", False)
        self.assertTrue(Progress(path, "first").has_passed("lint"))
        self.assertFalse(Progress(path, "first").has_passed("sdk"))
        self.assertFalse(Progress(path, "second").has_passed("lint"))
        complete = Progress(path, "first")
        complete.start(["lint"])
        self.assertFalse(complete.has_passed("lint"))

    def test_the_earlier_options_select_suites(self):
        self.assertEqual(read_request(["--quick"]).suites, ["lint", "unit"])
        self.assertEqual(read_request(["--compose"]).suites, ["core", "image"])
        self.assertEqual(read_request(["--long"]), read_request(["all", "--full"]))

    def test_a_new_rust_test_runs_without_being_listed(self):
        self.assertIs(group_of("vm/new_target anything"), Group.IN_PROCESS)
        self.assertIs(group_of("tests/end_to_end anything"), Group.SYSTEM)

    def test_the_scripts_of_the_drills_exist(self):
        words = [word for drill in DRILLS.values() for word in drill.command.split()]
        self.assertEqual([word for word in words if word.startswith("tests/") and not (ROOT / word).is_file()], [])
