"""Tokens and a private CA, against a secured node."""

import os
import subprocess
import types

import pytest
import trustme
from support import WORKERS, in_child, start_call, unique

import troupe
from troupe.testing._node import Node


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    directory = tmp_path_factory.mktemp("secured")
    secrets, authority = directory / "secrets", directory / "ca.pem"

    def token(*args):
        command = [os.environ["TROUPE_BINARY"], "secrets", args[0], secrets, *args[1:]]
        return subprocess.run(command, check=True, capture_output=True, text=True).stdout.strip()

    admin, reader = token("new", "--admin", "admin"), token("token", "reader", "--may", "read default")
    ca = trustme.CA()
    certificate = ca.issue_cert("127.0.0.1")
    ca.cert_pem.write_to_path(authority)
    certificate.cert_chain_pems[0].write_to_path(secrets / "tls.crt")
    certificate.private_key_pem.write_to_path(secrets / "tls.key")
    node = Node([WORKERS], ["--secrets", str(secrets)], None)
    try:
        node.start()
        yield types.SimpleNamespace(url=node.url, admin=admin, reader=reader, authority=authority)
    finally:
        node.close()


def test_the_token_file_is_read_for_each_request(secured, connect, tmp_path, monkeypatch):
    token_file = tmp_path / "token"
    monkeypatch.setenv("TROUPE_TOKEN_FILE", str(token_file))
    monkeypatch.setenv("TROUPE_AUTHORITY", str(secured.authority))
    echo = connect(secured.url).worker("Echo", unique())
    with pytest.raises(troupe.TroupeError, match="cannot read the token file"):
        echo.start()
    for content, cause in [("wrong", "E-unknown-client.*TROUPE_TOKEN_FILE"), (secured.reader, "E-not-allowed.*send")]:
        token_file.write_text(content)
        with pytest.raises(troupe.TroupeError, match=cause):
            echo.start()
    token_file.write_text(secured.admin + "\r\n", encoding="utf-16")
    assert echo.start(1).result() == 1


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_a_child_leaves_the_tls_connections_of_its_parent_intact(secured, caplog):
    with troupe.Client(secured.url, token=secured.admin, authority=secured.authority) as client:
        run = client.worker("Ticker", unique()).start(1)
        output = run.output()
        next(output)
        assert in_child(lambda: [run.status(), output.close(), client.close()]) == ["waiting", None, None]
        with caplog.at_level("INFO", "httpx"):
            run.worker.send({"type": "stop"})
            assert [event.value for event in output] == ["last"]
        assert "/outbox" not in caplog.text, "the stream did not have to reconnect"


def test_tls_mistakes_are_not_retried(secured, env, connect):
    for url, cause in [
        (secured.url, "is not trusted.*TROUPE_AUTHORITY"),
        (env.url.replace("http", "https"), "use TLS"),
    ]:
        with pytest.raises(troupe.TroupeError, match=cause) as caught:
            connect(url, timeout=3600).worker("Echo", "1").start()
        assert (type(caught.value), caught.value.code) == (troupe.TroupeError, "E-https")


async def test_a_host_needs_the_ca_and_the_permission(secured, service):
    service.handler(lambda: 1, name="one")
    trusted = {"url": secured.url, "authority": secured.authority}
    for options, cause in [
        ({"url": secured.url, "token": secured.admin}, "E-https"),
        ({**trusted, "token": "wrong"}, "E-unknown-client"),
        ({**trusted, "token": secured.reader}, "E-not-allowed.*serve"),
    ]:
        with pytest.raises(troupe.TroupeError, match=cause):
            await troupe.Host(service, connect_timeout=None, **options).start()
    trusted["token"] = secured.admin
    async with troupe.Host(service, **trusted), troupe.AsyncClient(**trusted) as client:
        assert (await (await start_call(client, service, "one")).result())["value"] == 1
