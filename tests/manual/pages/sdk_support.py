"""Provides the SDKs, npm packages and a mock web server to the pages about services and SDKs."""

import json
import os
import re
import shlex
import shutil
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from page import Page
from testbed import HOST, ROOT, run
from typescript_sdk import COMPILER, SDK

FIXTURES = Path(__file__).parent / "fixtures"
PACKAGES = ("@nats-io/transport-node@3.4.0", "happy-dom@21.0.4", "tsx@4.23.16")
NPM_SETTING = re.compile(r"(?i)npm_config_.*|node_extra_ca_certs|(https?|no)_proxy")

# The name and the lock are those of sdk/python/check.sh, so that both use one environment.
INSTALL_PYTHON = """
requirements=sdk/python/requirements-dev.txt
venv=$cache_dir/sdk-python-$({ python3 -VV && cat $requirements; } | cksum | cut -d ' ' -f 1)
if [ ! -e "$venv/complete" ]; then
  python3 -m venv --clear "$venv"
  run_logged "installing $requirements" "$venv/bin/python" -m pip install --requirement $requirements
  touch "$venv/complete"
fi
echo "$venv"
"""


def install(lock: str, script: str) -> Path:
    """Runs a script with the functions of tests/services under a lock, and returns the path that it prints."""
    prelude = f". tests/services/lib.sh; service={lock}; take_lock"
    printed = subprocess.check_output(["bash", "-c", f"{prelude}\n{script}"], cwd=ROOT, text=True)
    return Path(printed.splitlines()[-1])


def use_python_sdk(page: Page) -> None:
    venv = install("sdk-python", INSTALL_PYTHON)
    page.run(f"export PATH={shlex.quote(str(venv))}/bin:$PATH PYTHONPATH={shlex.quote(str(ROOT))}/sdk/python/src")
    page.run("export PYTEST_PLUGINS=troupe.testing.plugin PYTHONDONTWRITEBYTECODE=1")


def use_npm(page: Page) -> None:
    """Gives the terminal, which has its own home directory, the caller's settings and cache for npm."""
    settings = {
        "npm_config_userconfig": str(Path.home() / ".npmrc"),
        "npm_config_cache": str(Path.home() / ".npm"),
        "npm_config_prefer_offline": "true",
        **dict.fromkeys(("npm_config_audit", "npm_config_fund", "npm_config_update_notifier"), "false"),
        **{name: value for name, value in os.environ.items() if NPM_SETTING.fullmatch(name)},
    }
    page.run(shlex.join(["export", *(f"{name}={value}" for name, value in settings.items())]))


def link_packages(page: Page, *names: str, source: Path | None = None) -> None:
    """Links packages from `source`, or from `PACKAGES`, into the page's first directory."""
    script = f'npm_install "$cache_dir/manual-sdks" {" ".join(PACKAGES)}; echo "$cache_dir/manual-sdks"'
    source = source or install("manual-sdks", script)
    for name in names:
        link = page.directory / "node_modules" / name
        link.parent.mkdir(parents=True, exist_ok=True)
        link.symlink_to(source / "node_modules" / name)


def build_typescript_sdk(page: Page) -> None:
    """Builds the SDK into the page's directory, because other tests may be reading the checkout's `dist`."""
    install("sdk-typescript", "cd sdk/typescript; [ -x node_modules/.bin/tsc ] || npm ci --ignore-scripts; pwd")
    package = page.directory / "node_modules/@troupe/sdk"
    run(COMPILER, "-p", SDK, "--noCheck", "--declaration", "false", "--outDir", package / "dist")
    shutil.copy(SDK / "package.json", package)
    (package / "node_modules").symlink_to(SDK / "node_modules")


def fixture(name: str, **parts: str) -> str:
    """Returns a fixture in which each comment `/* PART */` is replaced with a part of the page."""
    text = (FIXTURES / name).read_text()
    for part, code in parts.items():
        assert f"/* {part} */" in text, f"{name} has no place for {part}"
        text = text.replace(f"/* {part} */", code)
    return text


def write_manifest(page: Page, fields: str) -> None:
    page.write("troupe.project.json", f'{{ "name": "shop", {fields} }}')


def start(page: Page, instance: str, value: object = None) -> None:
    worker, key = instance.split("/")
    page.run(f"troupe start {worker} --key {key} --input {shlex.quote(json.dumps(value))}")


def result_of(page: Page, instance: str) -> Any:
    return json.loads(page.run(f"troupe result {instance} --wait"))


@dataclass(frozen=True)
class Request:
    headers: dict[str, str]
    body: str


@contextmanager
def web_server(answer: object) -> Iterator[tuple[str, list[Request]]]:
    """Serves one JSON value on loopback, and yields the address and the requests that have arrived."""
    requests: list[Request] = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers.get("content-length", 0))).decode()
            requests.append(Request({name.lower(): value for name, value in self.headers.items()}, body))
            self.send_response(200)
            self.send_header("content-type", "application/json")
            self.end_headers()
            self.wfile.write(json.dumps(answer).encode())

        do_GET = do_POST

        def log_message(self, format: str, *arguments: object) -> None:
            pass

    with ThreadingHTTPServer((HOST, 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"{HOST}:{server.server_port}", requests
        finally:
            server.shutdown()
