"""The suites. The first line of each function's documentation appears in ./test --help."""

import contextlib
import dataclasses
import functools
import os
import random
import shutil
from collections.abc import Callable
from pathlib import Path

from .checks import ROOT, Check
from .context import Context
from .rust import RANDOMIZED, SYSTEM_TARGETS, Group, build_tests, in_group, in_process_targets
from .tools import CORES, TARGET, SetupError, cargo_executables, install, installed, output_of, require

Suite = Callable[[Context], None]
HOUR_SECONDS = 3600
# The compatibility check prints these and still succeeds. It repeats a part whose nodes have stalled.
SKIPPED = "skipped, because .*"
REPEATED = "to be repeated because of .*"


def script_tests(name: str, troupe: Path, directory: str) -> Check:
    return Check(name, [troupe, "test", directory, "--timeout", "120000"], proof=r"[1-9]\d* passed")


def retries_check(name: str, troupe: Path, *options: str) -> Check:
    return Check(name, ["node", "tests/retries/run.mjs", troupe, *options], proof=r"[1-9]\d* right")


def habits_check(troupe: Path) -> Check:
    command: list[str | Path] = ["node", "tests/retries/habits/run.mjs", troupe, "--runs=100", "--sdk-runs=10"]
    return Check("programs under faults", command, proof=r"sdk programs from seed 1: [1-9]\d* right")


def model_checks(troupe: Path) -> list[Check]:
    return [
        script_tests("model", troupe, "tests/model"),
        script_tests("examples", troupe, "examples"),
        retries_check("retries", troupe),
        Check("oracle of retries", ["node", "--test", "tests/retries/invariants.test.mjs"]),
        Check("oracle of habits", ["node", "--test", "tests/retries/habits/verdicts.test.mjs"]),
    ]


def platform_checks(troupe: Path) -> list[Check]:
    require("node", "openssl")
    install("typescript", "packages")
    return [
        Check("platform APIs", ["node", "tests/platform/run.mjs", troupe]),
        Check("generated programs", ["node", "tests/generated/run.mjs", troupe, "--seed=1", "--programs=800"]),
        retries_check("retries with SDKs", troupe, "--runs=0", "--sdk-runs=16"),
        habits_check(troupe),
        Check("TypeScript projects", ["node", "tests/platform/projects.mjs", troupe]),
        script_tests("fetch with mocks", troupe, "tests/platform/web/http"),
        Check("fetch on the wire", ["node", "tests/platform/web/wire/run.mjs", troupe]),
        Check("node:http", ["node", "tests/platform/node/http.mjs", troupe]),
    ]


def released_check(name: str, troupe: Path, *options: str) -> Check:
    # Without openssl, the check would pass by skipping HTTPS, certificates, tokens and secrets.
    require("openssl")
    script = Path(os.environ.get("TROUPE_TEST_RELEASED", "tests/released"), "check.py")
    command: list[str | Path] = ["python3", script, "--troupe", troupe, "--corrected=tests/released/corrected.txt"]
    return Check(name, [*command, *options], forbidden=SKIPPED, warning=REPEATED)


def agreement_check(troupe: Path, *pages: str) -> Check:
    return Check("agreement of the tools", ["python3", "tests/operations/agreement.py", "--troupe", troupe, *pages])


def core(context: Context) -> None:
    """The default: unit, language and model tests, simulations, a sample of compat, the demo and a failover."""
    require("cargo", "node", "npm", "openssl", "xz")
    install("nats")
    troupe = context.troupe()
    tests = build_tests(*in_process_targets(), "end_to_end", with_unit_tests=True)
    runner = Check("test runner", ["python3", "-m", "unittest", "tests.runner.test_runner"])
    context.run(runner, *model_checks(troupe), *in_group(Group.IN_PROCESS, tests))
    sample = released_check("sample of the released data", troupe, "--quick")
    context.run_alone(
        dataclasses.replace(sample, forbidden=f"{SKIPPED}|{REPEATED}"),
        Check("demo", [troupe, "demo"]),
        *in_group(Group.FAILOVER, tests),
    )


def unit(context: Context) -> None:
    """The Rust tests of `core` and `properties` that start no nodes."""
    tests = build_tests(*in_process_targets(), with_unit_tests=True)
    context.run(*in_group(Group.PROPERTIES, tests), *in_group(Group.IN_PROCESS, tests))


def properties(context: Context) -> None:
    """Damaged and oversized inputs, generated programs that a release has stored, and the tests of the oracles."""
    context.run(*in_group(Group.PROPERTIES, build_tests(*in_process_targets(), with_unit_tests=True)))


def runtime(context: Context) -> None:
    """The model and platform scripts on the files in vm/runtime, without Cargo."""
    troupe = context.options.binary or TARGET / "debug/troupe"
    if not troupe.is_file():
        raise SetupError("this suite needs a debug binary; run `cargo build` once")
    environment = {"TROUPE_RUNTIME_DIR": installed("runtime.sh")}
    checks = model_checks(troupe) + platform_checks(troupe)
    context.run(*(dataclasses.replace(check, environment=environment) for check in checks))


def clippy_check() -> Check:
    # With its own directory, it takes no lock that another build needs. It reads none of the files that npm bundles.
    command = ["cargo", "clippy", "--workspace", "--all-targets", "--locked", "--keep-going", "--", "-Dwarnings"]
    environment = {"CARGO_TARGET_DIR": str(TARGET / "clippy"), "TROUPE_CONSOLE_BUILD": "skip"}
    return Check("clippy", command, environment=environment, timeout_seconds=2 * HOUR_SECONDS)


def share_dependencies_with_clippy() -> None:
    """Copies the build scripts, their outputs and the macros, which would otherwise take half of Clippy's time."""
    if (TARGET / "clippy").exists():
        return
    # Cargo writes a fingerprint last, and it is copied first, so a running build leaves none here without its files.
    for pattern in ("fingerprint", "out", "run"):
        for source in (TARGET / "debug").glob(f"build/*/*/{pattern}"):
            part = source.relative_to(TARGET / "debug")
            if "troupe" not in part.parts[1]:
                # The running build may have removed a temporary file.
                with contextlib.suppress(OSError):
                    shutil.copytree(source, TARGET / "clippy/debug" / part)


def prepare(context: Context) -> None:
    """Installs the large tools and runs Clippy, whose results later suites reuse. CI runs it on the idle cores."""
    install("seaweedfs", "jaeger", "chromium", "console")
    context.troupe()
    share_dependencies_with_clippy()
    context.run_alone(clippy_check())


def lint(context: Context) -> None:
    """Clippy, the other linters, the type checkers, the examples in Rust comments, and the manual."""
    context.run_alone(clippy_check())
    linters = ("shellcheck", "ruff", "mypy", "oxlint", "tsc")
    context.run(
        Check("doc tests", ["cargo", "test", "--workspace", "--locked", "--no-fail-fast", "--doc"]),
        Check("rustfmt", ["cargo", "fmt", "--all", "--check"]),
        *(Check(linter, ["tests/checks/lint.sh", linter]) for linter in linters),
    )
    context.run(Check("manual", [installed("tool.sh mdbook --compile"), "build"]))
    # This is a second opinion: the tidy tests check licences, sources and bans on every machine.
    if shutil.which("cargo-deny"):
        context.run(Check("cargo deny", ["cargo", "deny", "--offline", "check", "licenses", "bans", "sources"]))


def platform(context: Context) -> None:
    """The engine, the web APIs and npm packages, compared with Node.js, QuickJS and tsc."""
    context.run(*platform_checks(context.troupe()), *in_group(Group.PLATFORM, build_tests("suites")))


def system(context: Context) -> None:
    """Real nodes with NATS, Jaeger and object storage. Needs Go and micromamba."""
    install("nats", "typescript", "packages", "seaweedfs", "jaeger")
    troupe = context.troupe_with_launcher()
    tests = build_tests(*SYSTEM_TARGETS, with_unit_tests=True)
    agreement = agreement_check(troupe, "tests/model/agreement.md", "tests/lang/45-workflows.md")
    http2 = Check("HTTP/2", ["node", "tests/platform/web/wire/http2.mjs", troupe, installed("tool.sh nginx")])
    collectors = Check("trace collectors", ["node", "tests/operations/collectors.test.mjs", troupe])
    sequences = Check("deploy sequences", ["python3", "tests/sequences/sequences.py", "--troupe", troupe, "--count=2"])
    oracle = Check("oracle of the deploy sequences", ["python3", "tests/sequences/test_oracle.py"])
    # These tests spend part of their time waiting, and their nodes tolerate a busy machine.
    context.run(agreement, sequences, oracle, http2, collectors, *in_group(Group.SYSTEM, tests), jobs=CORES * 3 // 2)
    context.run_alone(*in_group(Group.SYSTEM_ALONE, tests))


def partitions(context: Context) -> None:
    """Network partitions between real nodes. Needs root."""
    output_of("tests/services/namespaces.sh")
    install("nats")
    context.troupe()
    context.run_alone(*in_group(Group.PARTITIONS, build_tests("end_to_end", with_unit_tests=True)))


def compat(context: Context) -> None:
    """The data and the programs of all releases."""
    context.run_alone(released_check("released data and programs", context.troupe()))


def compat_long(context: Context) -> None:
    """Also programs with libraries, which the binaries of the last two releases store."""
    # The earlier one stores polyfilled streams.
    for commit in ("531bb650", "cb662db7"):
        options = ("--only=data", "--released", output_of("tests/released/binary.sh", commit))
        context.run_alone(released_check(f"libraries of {commit}", context.troupe(), *options))
    upgrade = ["python3", "tests/retries/upgrade.py", output_of("tests/released/binary.sh"), str(context.troupe())]
    context.run_alone(Check("decisions about stored steps", upgrade, proof=r"(?m)^OK"))


def sdk(context: Context, is_long: bool = False) -> None:
    """Both SDKs and the application templates. Needs PostgreSQL or micromamba."""
    install("nats", "typescript")
    troupe = context.troupe_with_launcher()
    long = ["--long"] if is_long else []
    jobs = 1 if is_long else CORES
    context.run(
        Check("TypeScript SDK", ["sdk/typescript/check.sh", *long, troupe]),
        Check("Python SDK", ["sdk/python/check.sh", *long, troupe]),
        jobs=jobs,
    )
    # These read the directories in which the checks above build.
    context.run(
        Check("applications", ["tests/sdk/applications.sh", *long, troupe]),
        Check("PostgreSQL helpers", ["python3", "tests/operations/postgres_helper.py"]),
        jobs=jobs,
    )
    if is_long:
        context.run_alone(Check("installed SDKs", ["python3", "tests/sdk/run.py", "--troupe", troupe, "--long"]))


def console(context: Context, is_long: bool = False) -> None:
    """The web console, and the agent and live templates. Needs Chromium, or root to install it."""
    install("nats", "console", "packages", "chromium")
    troupe = context.troupe_with_launcher()
    npm = ["npm", "--prefix=node/console", "run", "--silent"]
    specs = [] if is_long else ["journey.spec.ts", "frame.spec.ts", "failures.spec.ts"]
    context.run(Check("API types", [*npm, "types"]), Check("formatting", [*npm, "format:check"]))
    context.run(
        Check("console in a browser", [*npm, "test", "--", *specs]),
        Check("type check", [*npm, "check"]),
        Check("agent template", ["node", "tests/agent/run.mjs", *(["--long"] if is_long else []), troupe]),
        Check("live template", ["node", "tests/live/run.mjs", troupe]),
        jobs=1 if is_long else CORES,
    )


def manual(context: Context) -> None:
    """The examples in the README and the manual. Needs PostgreSQL or micromamba."""
    require("curl", "openssl", "xz", "zstd")
    install("nats", "typescript", "packages", "seaweedfs")
    command: list[str | Path] = ["python3", "tests/manual/run_pages.py", context.troupe_with_launcher()]
    context.run_alone(Check("examples of the manual", command, timeout_seconds=HOUR_SECONDS))


def deploy(context: Context, is_long: bool = False) -> None:
    """The Helm chart, the alerts and the dashboard. Needs micromamba."""
    options = ["--troupe", str(context.troupe_with_launcher()), *(["--long"] if is_long else [])]
    context.run(
        Check("Helm chart", ["python3", "tests/kubernetes/run.py", *options]),
        Check("alerts and dashboard", ["python3", "tests/operations/monitoring.py", *options]),
        Check("criterion of the soak test", ["python3", "tests/operations/test_levelling.py"]),
        Check("ledger of transfers", ["python3", "tests/operations/test_transfers.py"]),
        jobs=1 if is_long else CORES,
    )


def slow(context: Context) -> None:
    """The longest Rust tests, and the agreement of the tools in all cases. Needs root, Go and micromamba."""
    install("nats", "typescript", "packages", "seaweedfs", "jaeger")
    context.run(agreement_check(context.troupe_with_launcher()))
    tests = in_group(Group.SLOW, build_tests(*in_process_targets(), *SYSTEM_TARGETS, with_unit_tests=True))
    # Some tests use their full size if the variable is set.
    context.run_alone(*(with_variables(test, {"TROUPE_TEST_SECONDS": fuzz_seconds(context)}) for test in tests))


def fuzz_seconds(context: Context) -> str:
    seconds = os.environ.get("TROUPE_TEST_SECONDS", "600" if context.options.is_full_size else "30")
    if not seconds.isdecimal():
        raise SetupError(f"invalid TROUPE_TEST_SECONDS `{seconds}`; expected a number of seconds")
    return seconds


def with_variables(check: Check, variables: dict[str, str]) -> Check:
    timeout = HOUR_SECONDS + 2 * int(variables["TROUPE_TEST_SECONDS"])
    return dataclasses.replace(check, environment={**check.environment, **variables}, timeout_seconds=timeout)


def fuzz(context: Context) -> None:
    """New seeds for each randomized test: for 30 s, with --full for 10 minutes, or for TROUPE_TEST_SECONDS."""
    seed = os.environ.get("TROUPE_TEST_FIRST_SEED", str(random.getrandbits(30) << 10))
    print(f"TROUPE_TEST_FIRST_SEED={seed}")
    variables = {"TROUPE_TEST_FIRST_SEED": seed, "TROUPE_TEST_SECONDS": fuzz_seconds(context)}
    checks = [test for test in build_tests("suites", "cluster_simulation") if RANDOMIZED.search(test.name)]
    checks.append(Check("generated programs", ["node", "tests/generated/run.mjs", context.troupe()]))
    checks.append(retries_check("retries", context.troupe()))
    context.run(*(with_variables(check, variables) for check in checks))


def packages(context: Context) -> None:
    """The archives and the packages for Debian, npm and pip."""
    require("dpkg-deb", "objcopy")
    # The test resolves a source line of `main`, so that one crate needs line tables.
    with_lines = ("build", "--bin=troupe", '--config=profile.dev.package.troupe.debug="line-tables-only"')
    troupe = context.options.binary or cargo_executables(*with_lines)[-1]["executable"]
    context.run_alone(Check("packages", ["tests/package.sh", troupe]))


def empty_machine(context: Context) -> None:
    """An application on a system with only Node.js or Python. Needs root."""
    directory = TARGET / "test-packages"
    shutil.rmtree(directory, ignore_errors=True)
    output_of("deploy/package", "--quick", "--binary", context.troupe("release"), "--to", directory)
    context.run_alone(Check("empty machine", ["tests/sdk/empty_machine.sh", directory]))


def compose(context: Context) -> None:
    """docker-compose.yml, with the binary copied into the image. Needs Docker or root."""
    context.run_alone(Check("Compose", ["tests/compose.sh", "--binary", context.troupe()]))


def image(context: Context) -> None:
    """docker-compose.yml, with Troupe compiled inside the image."""
    context.run_alone(Check("image", ["tests/compose.sh"], timeout_seconds=2 * HOUR_SECONDS))


def checkout_of(suite: str) -> Path:
    variable = EXTERNAL[suite]
    if not os.environ.get(variable):
        raise SetupError(f"set {variable} to the directory of the tests, which are not in this repository")
    return ROOT / os.environ[variable]


def test262(context: Context) -> None:
    """The ECMAScript suite, from the checkout in TROUPE_TEST262."""
    checkout_of("test262")
    built = cargo_executables("build", "--workspace", "--example=test262", "--example=test262_restricted")
    programs = {it["target"]["name"]: it["executable"] for it in built}
    # Each of the skipped tests examines every Unicode character, which takes seconds in a debug build.
    command = [programs["test262"], f"--threads={CORES}", "--skip=built-ins/RegExp/property-escapes/generated"]
    commands = {
        "test262 in scripts": command,
        "test262 in functions": [*command, "--in=function"],
        "test262 in workers": [*command, "--in=worker"],
        "test262 in restricted programs": [programs["test262_restricted"]],
    }
    context.run_alone(*(Check(name, it, timeout_seconds=2 * HOUR_SECONDS) for name, it in commands.items()))


def npm_suites(context: Context) -> None:
    """The test suites of npm packages, from the checkouts in TROUPE_TEST_SUITES."""
    directory = checkout_of("npm-suites")
    context.run_alone(Check("npm suites", ["node", "tests/suites/run.mjs", context.troupe(), directory]))


def long_form(suite: Callable[..., None], description: str) -> Suite:
    extended = functools.partial(suite, is_long=True)
    extended.__doc__ = description
    return extended


SUITES: dict[str, Suite] = {
    "core": core,
    "unit": unit,
    "runtime": runtime,
    "prepare": prepare,
    "lint": lint,
    "properties": properties,
    "platform": platform,
    "system": system,
    "partitions": partitions,
    "compat": compat,
    "sdk": sdk,
    "console": console,
    "manual": manual,
    "deploy": deploy,
    "slow": slow,
    "fuzz": fuzz,
    "compat-long": compat_long,
    "sdk-long": long_form(sdk, "The installed SDKs, also on secured and on three nodes, and the running applications."),
    "console-long": long_form(console, "Every screen of the console, and its permissions."),
    "deploy-long": long_form(deploy, "The chart and the alerts on running clusters. Needs root."),
    "packages": packages,
    "empty-machine": empty_machine,
    "compose": compose,
    "image": image,
    "test262": test262,
    "npm-suites": npm_suites,
}

# The suites whose tests are in the directory that a variable names.
EXTERNAL = {"test262": "TROUPE_TEST262", "npm-suites": "TROUPE_TEST_SUITES"}
