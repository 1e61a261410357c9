"""Reads the command line of ./test."""

import argparse
import os
from dataclasses import dataclass
from pathlib import Path

from .context import Options
from .drills import DRILLS
from .suites import EXTERNAL, SUITES

USAGE = """./test [SUITE[,SUITE...] [FILTER...]] [--binary FILE]
       ./test drill NAME [--full] [--binary FILE] [-- OPTIONS OF THE DRILL]
       ./test all [--full] [--binary FILE]"""

DESCRIPTION = """Runs suites in sequence. A filter selects the tests that have it in their name. Each Rust
test counts once, and so does each script, such as `model`; `troupe test --help` shows how to select within one.

Each suite installs its tools into tests/.cache, and fails if it cannot. Logs are in target/test-logs/SUITE, where
times.txt has the wall and CPU time of each test. `all` records its results in target/test-results.json, and continues
with the suites that have not passed on the same code.

Exit code: 0 if nothing failed, 1 otherwise, 2 for invalid usage."""

# `all` leaves these out: the first two repeat other suites, and the others take an hour each.
ONLY_BY_NAME = ("unit", "runtime", "image", "drill soak")


@dataclass(frozen=True)
class Request:
    # Drills are named `drill NAME`.
    suites: list[str]
    options: Options
    is_resumable: bool


def new_parser() -> argparse.ArgumentParser:
    suites = "".join(f"\n  {name:18}{suite.__doc__}" for name, suite in SUITES.items())
    drills = "".join(f"\n  {name:18}{drill.description}." for name, drill in DRILLS.items())
    parser = argparse.ArgumentParser(
        prog="./test",
        usage=USAGE,
        description=DESCRIPTION,
        epilog=f"suites:{suites}\n\ndrills:{drills}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
        allow_abbrev=False,
    )
    parser.add_argument("words", nargs="*", help=argparse.SUPPRESS)
    parser.add_argument("--binary", type=Path, metavar="FILE", help="test this binary instead of building one")
    parser.add_argument("--full", action="store_true", help="run drills and `fuzz` at their full size")
    parser.add_argument("--quick", action="store_true", help="the same as `lint,unit`")
    parser.add_argument("--long", action="store_true", help="the same as `all --full`")
    parser.add_argument("--compose", action="store_true", help="also run `image`")
    return parser


def all_suites() -> list[str]:
    names = [*SUITES, *(f"drill {name}" for name in DRILLS)]
    lacking = [name for name, variable in EXTERNAL.items() if not os.environ.get(variable)]
    return [name for name in names if name not in (*ONLY_BY_NAME, *lacking)]


def read_request(arguments: list[str]) -> Request:
    parser = new_parser()
    end = arguments.index("--") if "--" in arguments else len(arguments)
    given = parser.parse_intermixed_args(arguments[:end])
    drill_arguments = arguments[end + 1 :]
    if given.words and (given.quick or given.long):
        parser.error("--quick and --long select suites themselves; see ./test --help for the names of the long suites")
    if given.binary and not (given.binary.is_file() and os.access(given.binary, os.X_OK)):
        parser.error(f"{given.binary} is not an executable file")
    default = "lint,unit" if given.quick else "all" if given.long else "core"
    selection, *filters = given.words or [default]
    if drill_arguments and selection != "drill":
        parser.error("only a drill takes options after `--`")

    if selection == "drill":
        if len(filters) != 1 or filters[0] not in DRILLS:
            parser.error(f"name one drill: {', '.join(DRILLS)}")
        suites = [f"drill {filters.pop()}"]
    elif selection == "all":
        if filters:
            parser.error("`all` takes no filter")
        suites = all_suites()
    else:
        suites = list(dict.fromkeys(selection.split(",")))
        if unknown := [name for name in suites if name not in SUITES]:
            parser.error(f"unknown suite `{unknown[0]}`; the suites are {', '.join(SUITES)}")
        if mistaken := [text for text in filters if text in SUITES]:
            parser.error(f"`{mistaken[0]}` is a suite; write `{selection},{mistaken[0]}`, or a longer filter")
    if given.compose:
        suites.append("image")
    options = Options(given.binary and given.binary.resolve(), filters, given.full or given.long, drill_arguments)
    return Request(suites, options, is_resumable=selection == "all")
