"""The pages on access rules, identity providers and reverse proxies."""

import base64
import http.client
import json
import os
import re
import threading
import time
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from operate_nodes import COUNTER, add_to_path, await_ready, commands, deploy, run_script, start_job
from page import Page, covers
from shell import contains
from testbed import HOST, Cluster, run, tool, until

INVALID_TOKEN = 4401
FOREIGN_ORIGIN = 4403


@covers("docs/operate/security.md")
def security(page: Page) -> None:
    page.run_block("secrets new", {"0.0.0.0:7070": f"{HOST}:{page.port}"})
    page.run("env -u TROUPE_TOKEN_FILE troupe cluster status", status=1)
    access = page.directory / "secrets/access.toml"

    [add_client] = re.findall(r"`(troupe secrets token [^`]+)`", page.text)
    page.run(f"{add_client} >checkout.token")
    assert contains(access.read_text(), page.take("[who.checkout]"))
    page.wait_for("TROUPE_TOKEN_FILE=checkout.token troupe whoami", "send default/Order")

    [create_key] = re.findall(r"`(openssl rand [^`]+)`", page.text)
    page.run(create_key)
    page.write("secrets/stripe", "test value")
    access.write_text("\n".join([access.read_text(), page.take("[namespace.default]"), page.take("[user_tokens]")]))
    until("the origin to be accepted", lambda: close_code(page, "https://app.example.com") == INVALID_TOKEN)
    assert close_code(page, "https://other.example.com") == FOREIGN_ORIGIN
    page.stop_server()
    page.run_block("secrets/storage.key")

    add_to_path(page, tool("nats.sh"))
    bus = next(page.testbed.ports)
    *preparation, nats = commands(page, "secrets key")
    for command in preparation:
        page.execute(command, 0)
    assert (page.directory / "billing.nk").read_text().startswith("SU")
    assert "orders.>" in (page.directory / "troupe.conf").read_text()
    start_job(page, nats.line.replace("nats-server", f"nats-server -a {HOST} -p {bus}"))

    run_script(page, page.take("openssl req"))
    start_job(page, f"troupe node --secrets secrets --cluster shop --bus nats://{HOST}:{bus} --data secured")
    page.wait_for(f"troupe whoami --url https://{HOST}:{page.port} --authority secrets/ca.crt", "ann")


def close_code(page: Page, origin: str) -> int:
    """Returns the code with which the node closes the WebSocket of a page that has no user token."""
    key = base64.b64encode(bytes(16)).decode()
    headers = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Version": "13", "Sec-WebSocket-Key": key}
    with closing(http.client.HTTPConnection(HOST, page.port, timeout=20)) as connection:
        connection.request("GET", "/v1/live", headers={**headers, "Origin": origin})
        with connection.getresponse() as response:
            assert response.status == 101
            auth = b'{"type":"auth","token":""}'
            # A final text frame, with a mask of zeros.
            connection.send(bytes([0x81, 0x80 | len(auth)]) + bytes(4) + auth)
            return int.from_bytes(response.fp.read(4)[2:], "big")


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class Provider(ThreadingHTTPServer):
    """Stands in for every identity provider. The path of an issuer's URL begins with the host that it replaces."""

    def __init__(self, directory: Path) -> None:
        super().__init__((HOST, 0), ProviderHandler)
        self.directory = directory
        self.url = f"http://{HOST}:{self.server_port}"
        self.openssl("genpkey -algorithm ed25519 -out provider.key")
        self.openssl("pkey -in provider.key -pubout -outform DER -out provider.der")
        public_key = base64url((directory / "provider.der").read_bytes()[-32:])
        self.keys = {"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": "1", "x": public_key}]}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def openssl(self, arguments: str) -> None:
        run("openssl", *arguments.split(), cwd=self.directory)

    def token(self, claims: dict[str, Any]) -> str:
        parts = [{"alg": "EdDSA", "kid": "1"}, {"aud": "troupe", "sub": "1", "exp": int(time.time()) + 3600, **claims}]
        signed = ".".join(base64url(json.dumps(part).encode()) for part in parts)
        (self.directory / "signed").write_text(signed)
        self.openssl("pkeyutl -sign -rawin -inkey provider.key -in signed -out signature")
        return f"{signed}.{base64url((self.directory / 'signature').read_bytes())}"


class ProviderHandler(BaseHTTPRequestHandler):
    server: Provider

    def do_GET(self) -> None:
        issuer = self.server.url + self.path.removesuffix("/.well-known/openid-configuration")
        discovery = {"issuer": issuer, "jwks_uri": f"{self.server.url}/keys"}
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(self.server.keys if self.path == "/keys" else discovery).encode())

    def log_message(self, *_: Any) -> None:
        """Keeps requests out of the report."""


# For each issuer of the page, the claims of a matching token, and a permission that it gets.
TOKENS: dict[str, tuple[dict[str, Any], str]] = {
    "github": ({"sub": "repo:acme/shop:ref:refs/heads/main"}, "deploy shop"),
    "keycloak": ({"realm_access": {"roles": ["troupe-operator"]}}, "operate shop"),
    "entra": ({"aud": "APP", "roles": ["Troupe.Operator"]}, "operate shop"),
    "google": ({"aud": "CLIENT.apps.googleusercontent.com", "hd": "example.com"}, "read *"),
    "cluster": ({"sub": "system:serviceaccount:shop:checkout"}, "send shop/Order"),
}


@covers("docs/operate/identity.md")
def identity(page: Page) -> None:
    page.cannot_run("kubectl get", "needs Kubernetes")
    page.cannot_run("serviceAccountToken", "needs Kubernetes")
    provider = Provider(page.testbed.directory)
    on_loopback = {"https://": f"{provider.url}/"}
    page.run("troupe secrets new secrets --admin ann; export TROUPE_TOKEN_FILE=token")
    page.write("secrets/google-client", "test value")
    page.write("secrets/kubernetes.json", json.dumps(provider.keys))
    start_job(page, "troupe node --secrets secrets 2>node.log")
    await_ready(page.port)

    # This comes first, because the node logs only one refusal in ten seconds.
    warning = page.take("token refused", on_loopback)
    page.write("token", provider.token({"iss": warning.split('"')[1]}))
    page.run("troupe whoami", status=1)
    page.wait_for("cat node.log", warning)

    access = page.directory / "secrets/access.toml"
    administrator = access.read_text()
    for issuer, (claims, permission) in TOKENS.items():
        rules = page.take(f"[issuer.{issuer}]", on_loopback)
        access.write_text(f"{administrator}\n{rules}")
        url = re.findall(r'url = "(.+)"', rules)[0]
        page.write("token", provider.token({"iss": url, **claims}))
        page.wait_for("troupe whoami", permission)
        page.write("token", provider.token({"iss": url, "aud": claims.get("aud", "troupe")}))
        assert permission not in page.terminal.execute("troupe whoami").stdout
    provider.shutdown()


@covers("docs/operate/proxies.md")
def proxies(page: Page) -> None:
    """`./test sdk-long` also sends WebSockets, streams and large bodies through this configuration."""
    cluster = Cluster(page.testbed, page.troupe, {"expect": 1}, {})
    addresses = {f"node-{number}.example.com:7070": f"{HOST}:{cluster.nodes[0].port}" for number in (1, 2, 3)}
    files = {"/etc/nginx/troupe/proxy": f"{cluster.secrets}/tls", "/etc/nginx/troupe": str(cluster.secrets)}
    names = {"listen 443": f"listen {HOST}:{page.port}", "nodes.example.com": "node"}
    site = page.take("upstream troupe", {**addresses, **files, **names})

    kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    paths = "".join(f"{kind}_temp_path {page.directory}/{kind};" for kind in kinds)
    # As root, nginx looks up the group `nobody` by default, which not every system has.
    user = "user root;" if os.geteuid() == 0 else ""
    process = f"daemon off; master_process off; {user} pid {page.directory}/pid; events {{}}"
    page.write("nginx.conf", f"{process} http {{ access_log off; {paths} {site} }}")
    start_job(page, f"{tool('tool.sh', 'nginx')} -e stderr -c {page.directory}/nginx.conf")

    page.run(f"export TROUPE_URL=https://{HOST}:{page.port} TROUPE_TOKEN_FILE={cluster.token_file}")
    page.run(f"export TROUPE_AUTHORITY={cluster.secrets}/ca.crt")
    page.wait_for("troupe whoami", "admin")
    deploy(page, COUNTER)
    assert page.run("troupe call Counter/apples add 3").strip() == "3"
