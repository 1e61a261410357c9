#!/usr/bin/env python3
"""Tests the Helm chart in deploy/helm/troupe.

Without --long, the chart is only rendered. With it, the chart is also installed on a Kubernetes control plane, and its
pods run as processes. That needs root, because it happens in private network, mount and PID namespaces.

Exit code: 0 if the tests pass, 1 if not, 2 for invalid usage, 3 if a tool is not available.
"""

import argparse
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import NoReturn

HERE = Path(__file__).resolve().parent
# When the first process of a PID namespace ends, the kernel ends all others, so no server can outlive the test.
ISOLATE = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]


def unavailable(reason: str) -> NoReturn:
    print(f"kubernetes: not available: {reason}", file=sys.stderr)
    sys.exit(3)


def provide(name: str, script: str, *arguments: str) -> None:
    """Installs a tool, and passes its path to the tests in the environment."""
    done = subprocess.run([HERE.parent / "services" / script, *arguments], capture_output=True, text=True)
    if done.returncode != 0:
        unavailable(done.stderr.strip().rpartition("\n")[2])
    os.environ[f"TOOL_{name}"] = done.stdout.splitlines()[-1]


def provide_cluster_tools() -> None:
    for program in ["unshare", "nsenter", "ip", "chroot", "openssl", "curl", "jq"]:
        if not shutil.which(program):
            unavailable(f"{program} is not installed")
    if os.geteuid() != 0 or subprocess.run([*ISOLATE, "true"], capture_output=True).returncode != 0:
        unavailable("creating namespaces requires root")
    for tool in ["kube-apiserver", "etcd", "weed", "age"]:
        provide(tool.upper().replace("-", "_"), "tool.sh", tool)
    provide("NATS", "nats.sh")
    for program in ["kube-controller-manager", "kube-scheduler"]:
        if not Path(os.environ["TOOL_KUBE_APISERVER"]).with_name(program).exists():
            unavailable(f"{program} is not installed beside kube-apiserver")


def run_isolated() -> int:
    """Runs this script again in private namespaces, and cleans up after it even if it is interrupted."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory(prefix="troupe-kubernetes-") as directory:
        child = subprocess.Popen([*ISOLATE, sys.executable, *sys.argv], env={**os.environ, "TMPDIR": directory})
        try:
            return child.wait()
        finally:
            child.kill()
            child.wait()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--troupe", required=True, type=Path, metavar="BIN", help="the troupe binary")
    parser.add_argument("--long", action="store_true", help="also install the chart and run its pods")
    parser.add_argument("-k", metavar="TEXT", help="run only the tests whose name contains TEXT")
    options = parser.parse_args()
    if not options.troupe.is_file():
        parser.error(f"{options.troupe} does not exist")
    sys.dont_write_bytecode = True
    if os.getpid() != 1 or "TOOL_TROUPE" not in os.environ:
        os.environ["TOOL_TROUPE"] = str(options.troupe.resolve())
        provide("HELM", "tool.sh", "helm")
        if options.long:
            provide_cluster_tools()
            return run_isolated()
    loader = unittest.TestLoader()
    loader.testNamePatterns = [f"*{options.k}*"] if options.k else None
    tests = loader.loadTestsFromNames(["test_rendering", "test_cluster"] if options.long else ["test_rendering"])
    result = unittest.TextTestRunner(verbosity=2, warnings="ignore").run(tests)
    return 0 if result.wasSuccessful() and result.testsRun > 0 else 1


if __name__ == "__main__":
    sys.exit(main())
