"""Reads a JUnit report of nextest, for ./test.

    junit.py totals FILE      prints the numbers of passed and failed tests, in the format of `cargo test`
    junit.py timeouts FILE    prints a filter for each failed test if all of them only timed out, otherwise nothing
"""

import re
import sys
from xml.etree import ElementTree

# The first line of a panic message follows the line with its location.
PANIC = re.compile(r"^thread '.*panicked at .*:\n(.*)", re.MULTILINE)
# In a cluster status, `fenced` lists the replicas that diverged.
FATAL = re.compile(r'panicked|-panic|diverge|e-disagree|fenced"?: ?\[[0-9]', re.IGNORECASE)


def failure(case: ElementTree.Element) -> "ElementTree.Element | None":
    """Returns the element that marks a test as failed."""
    return next((child for child in case if child.tag in ("failure", "error")), None)


def only_timed_out(case: ElementTree.Element) -> bool:
    """Returns whether all panics of a test start with `TIMEOUT: `, and its nodes logged no panic or divergence."""
    outcome = failure(case)
    # A test that panics exits with 101. Any other code is a crash.
    if outcome is None or not outcome.get("type", "").endswith("exit code 101"):
        return False
    output = "\n".join(case.findtext(stream, "") for stream in ("system-out", "system-err"))
    messages = PANIC.findall(output)
    # The test's own name is not evidence.
    rest = PANIC.sub(r"\1", output).replace(case.get("name", ""), "")
    return bool(messages) and all(message.startswith("TIMEOUT: ") for message in messages) and not FATAL.search(rest)


def main(command: str, path: str) -> None:
    cases = list(ElementTree.parse(path).iter("testcase"))
    failed = [case for case in cases if failure(case) is not None]
    if command == "totals":
        print(f"test result: {'FAILED' if failed else 'ok'}. {len(cases) - len(failed)} passed; {len(failed)} failed")
    elif all(only_timed_out(case) for case in failed):
        for case in failed:
            print(f"binary_id(={case.get('classname')}) & test(={case.get('name')})")


if __name__ == "__main__":
    if len(sys.argv) != 3 or sys.argv[1] not in ("totals", "timeouts"):
        sys.exit(__doc__)
    main(sys.argv[1], sys.argv[2])
