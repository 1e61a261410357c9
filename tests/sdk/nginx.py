"""Runs nginx with the configuration that docs/operate/proxies.md shows."""

import contextlib
import http.client
import os
import re
import ssl
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from testbed import HOST, ROOT, run, tool

from sdk.stage import Stage, check

# A single process, because the workers of a master would outlive its SIGKILL.
FRAME = """
daemon off;
master_process off;
{user}
pid {directory}/pid;
events {{}}
http {{
    log_format requests '$connection $status $request_uri';
    access_log {directory}/access.log requests;
    {temporary_paths}
    {site}
}}
"""


@dataclass(frozen=True)
class Request:
    """A line of the access log. nginx writes it when the request ends."""

    connection: str
    status: str
    uri: str


def replace(text: str, pattern: str, replacement: str) -> str:
    text, count = re.subn(pattern, lambda _: replacement, text)
    check(count, f"the configuration in docs/operate/proxies.md has no match for {pattern}")
    return text


def issue_certificate(directory: Path) -> None:
    """Uses a CA of its own, so that a client that bypasses the proxy cannot connect."""
    request = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes"]
    authority = ["-subj", "/CN=proxy authority", "-addext", "keyUsage=keyCertSign"]
    run(*request, *authority, "-keyout", "authority.key", "-out", "authority.crt", cwd=directory)
    leaf = ["-subj", "/CN=proxy", "-addext", f"subjectAltName=IP:{HOST}", "-addext", "basicConstraints=CA:FALSE"]
    signer = ["-CA", "authority.crt", "-CAkey", "authority.key"]
    run(*request, *leaf, *signer, "-keyout", "proxy.key", "-out", "proxy.crt", cwd=directory)


class Nginx:
    """A proxy with TLS for the nodes of a stage. With `timeout`, it follows the page's section on short timeouts."""

    def __init__(self, stage: Stage, timeout: int | None) -> None:
        self.directory = stage.testbed.directory / f"{stage.key}-proxy"
        self.directory.mkdir()
        self.port, self.timeout = next(stage.testbed.ports), timeout
        self.url, self.authority = f"https://{HOST}:{self.port}", self.directory / "authority.crt"
        self.variables = {"TROUPE_URL": self.url, "TROUPE_AUTHORITY": str(self.authority)}
        issue_certificate(self.directory)
        kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
        paths = " ".join(f"{kind}_temp_path {self.directory}/{kind};" for kind in kinds)
        site = self.site(stage.deployment.variables)
        file = self.directory / "nginx.conf"
        # As root, nginx looks up the group `nobody` by default, which not every system has.
        user = "user root;" if os.geteuid() == 0 else ""
        file.write_text(FRAME.format(user=user, directory=self.directory, temporary_paths=paths, site=site))
        stage.start("nginx", [tool("tool.sh", "nginx"), "-e", "stderr", "-c", file], {})
        stage.wait("nginx", lambda: self.request("GET", "/readyz", {})[0] == 200)

    def site(self, nodes: Mapping[str, str]) -> str:
        """Returns the documented configuration, with this test's addresses and files."""
        [site] = re.findall(r"(?s)```nginx\n(.*?)```", (ROOT / "docs/operate/proxies.md").read_text())
        option = " max_fails=0" if self.timeout else ""
        servers = "".join(f"server {url.partition('://')[2]}{option};" for url in nodes["TROUPE_URL"].split(","))
        site = replace(site, r"(\s*server node-\d\.example\.com:7070;)+", servers)
        site = replace(site, "listen 443", f"listen {HOST}:{self.port}")
        site = replace(site, "/etc/nginx/troupe/proxy", f"{self.directory}/proxy")
        site = replace(site, r"nodes\.example\.com", "node")
        site = replace(site, r"/etc/nginx/troupe/ca\.crt", nodes.get("TROUPE_AUTHORITY", str(self.authority)))
        if "TROUPE_AUTHORITY" not in nodes:
            site = replace(site, "https://troupe", "http://troupe")
        if self.timeout:
            short = f"proxy_read_timeout {self.timeout}s; proxy_next_upstream error;"
            site = replace(site, r"proxy_read_timeout \w+;", short)
        return site

    def request(self, method: str, path: str, headers: Mapping[str, str], body: str | None = None) -> tuple[int, str]:
        tls = ssl.create_default_context(cafile=self.authority)
        with contextlib.closing(http.client.HTTPSConnection(HOST, self.port, timeout=90, context=tls)) as connection:
            connection.request(method, path, body, dict(headers))
            response = connection.getresponse()
            return response.status, response.read().decode()

    def requests(self, part_of_uri: str = "") -> list[Request]:
        *lines, _partial = (self.directory / "access.log").read_text().split("\n")
        return [Request(*line.split(" ", 2)) for line in lines if part_of_uri in line]
