"""Keys and tokens for the check. All are test values or generated for each run; none protects anything."""

from __future__ import annotations

import base64
import binascii
import hmac
import json
import os
import subprocess
import time
from pathlib import Path
from typing import Any

SECRETS = Path(__file__).resolve().parent / "secrets"
# A valid public key for an issuer that is never asked for a token: the generator of P-256.
SOME_POINT = bytes.fromhex(
    "6b17d1f2e12c4247f8bce6e563a440f277037d812deb33a0f4a13945d898c296"
    "4fe342e2fe1a7f9b8ee7eb4a7c0f9e162bce33576b315ececbb6406837bf51f5"
)
# A test value that protects nothing: the X25519 key of the encrypted backup.
AGE_KEY = b"only-a-test".ljust(32, b".")


def token(digit: int) -> str:
    """Returns a test token of `access.toml`. Token 0 is the administrator's."""
    return "troupe_" + str(digit) * 64


def bearer(text: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {text}"}


def secrets_folder(folder: Path, address: str | None = None) -> Path:
    """Writes the access rules, script secrets and a NATS key. The rules allow `address` instead of pay.example."""
    folder.mkdir(mode=0o700)
    files = {path.name: path.read_text(encoding="utf-8") for path in SECRETS.iterdir()}
    if address:
        files["access.toml"] = files["access.toml"].replace("pay.example", address)
    seed = b"\x95\x00" + os.urandom(32)  # The seed of a user NKey.
    files["bus.key"] = (
        base64.b32encode(seed + binascii.crc_hqx(seed, 0).to_bytes(2, "little")).decode().rstrip("=") + "\n"
    )
    files["jwks.json"] = key_set(SOME_POINT)
    for name, text in files.items():
        (folder / name).touch(mode=0o600)
        (folder / name).write_text(text, encoding="utf-8")
    return folder


def openssl(folder: Path | None, words: str, given: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *words.split()], cwd=folder, input=given, capture_output=True, check=True).stdout


def make_certificates(folder: Path) -> None:
    """Writes a `.crt` and a `.key` file for each of `ca`, `tls` (a loopback server) and `client`."""
    new_key = "-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes"
    openssl(folder, f"req -x509 {new_key} -days 30 -subj /CN=authority -keyout ca.key -out ca.crt")
    for serial, (name, known_as) in enumerate((("tls", "IP:127.0.0.1"), ("client", "DNS:prometheus.example")), 1):
        (folder / "names").write_text(f"subjectAltName={known_as}\n", encoding="utf-8")
        request = openssl(folder, f"req {new_key} -subj /CN={name} -keyout {name}.key")
        openssl(
            folder,
            f"x509 -req -days 30 -set_serial {serial} -CA ca.crt -CAkey ca.key -extfile names -out {name}.crt",
            request,
        )


def issued_token(folder: Path) -> str:
    """Returns a token of the issuer `builds`, and writes its public key to `jwks.json`."""
    openssl(folder, "ecparam -name prime256v1 -genkey -noout -out issuer.key")
    (folder / "jwks.json").write_text(
        key_set(openssl(folder, "ec -in issuer.key -pubout -outform DER")[-64:]), encoding="utf-8"
    )
    claims = {"iss": "https://builds.example", "aud": "troupe", "sub": "repo:shop", "exp": int(time.time()) + 3600}
    signed = ".".join(encoded(json.dumps(part).encode()) for part in ({"alg": "ES256", "kid": "1"}, claims))
    # The signature is two integers, each after its tag and length.
    der = openssl(folder, "dgst -sha256 -sign issuer.key", signed.encode())
    signature = b"".join(number.rjust(32, b"\0")[-32:] for number in (der[4 : 4 + der[3]], der[6 + der[3] :]))
    return f"{signed}.{encoded(signature)}"


def age_identity() -> str:
    """Returns the test key of the encrypted backup, in the text format of age."""
    return bech32("age-secret-key-", AGE_KEY).upper()


def age_recipient() -> str:
    pkcs8 = bytes.fromhex("302e020100300506032b656e04220420") + AGE_KEY
    return bech32("age", openssl(None, "pkey -inform DER -pubout -outform DER", pkcs8)[-32:])


def bech32(prefix: str, key: bytes) -> str:
    """Encodes 32 bytes as BIP 173 specifies."""

    def groups(number: int, count: int) -> list[int]:
        return [number >> 5 * at & 31 for at in reversed(range(count))]

    data, checksum = groups(int.from_bytes(key, "big") << 4, 52), 1
    for group in [
        *(byte >> 5 for byte in prefix.encode()),
        0,
        *(byte & 31 for byte in prefix.encode()),
        *data,
        *[0] * 6,
    ]:
        overflow, checksum = divmod(checksum << 5 | group, 1 << 30)
        for bit, term in enumerate((0x3B6A57B2, 0x26508E6D, 0x1EA119FA, 0x3D4233DD, 0x2A1462B3)):
            checksum ^= term * (overflow >> bit & 1)
    return f"{prefix}1" + "".join("qpzry9x8gf2tvdw0s3jn54khce6mua7l"[group] for group in data + groups(checksum ^ 1, 6))


def webhook_request(delivery: str, body: Any) -> list[Any]:
    """Returns a signed request for the rule `[webhook.payments]`."""
    signature = hmac.new((SECRETS / "hook").read_bytes().strip(), json.dumps(body).encode(), "sha256").hexdigest()
    headers = {
        "Authorization": None,
        "X-GitHub-Delivery": delivery,
        "X-GitHub-Event": "paid",
        "X-Hub-Signature-256": f"sha256={signature}",
    }
    return ["POST", "/v1/webhooks/payments", body, headers]


def key_set(point: bytes) -> str:
    return json.dumps(
        {"keys": [{"kty": "EC", "crv": "P-256", "kid": "1", "x": encoded(point[:32]), "y": encoded(point[32:])}]}
    )


def encoded(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")
