"""How to reach a cluster: its addresses, the namespace and the credentials."""

import codecs
import ipaddress
import math
import os
import random
import ssl
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any, TypedDict
from urllib.parse import quote, urlsplit

from troupe._errors import InvalidValue, TroupeError
from troupe._leaders import Leaders
from troupe._token import Token

type Urls = str | Sequence[str] | None

CONNECT_SECONDS = 5.0
_WAIT_SECONDS_MIN = 0.5
_WAIT_DOUBLING_SECONDS = 120.0

# The default generator is the application's to seed, and forked children can share its state.
_random = random.SystemRandom()


class Options(TypedDict, total=False):
    """The connection options of clients and hosts."""

    namespace: str | None
    """Default: TROUPE_NAMESPACE, or `default`."""
    token: str | None
    """A bearer token. It takes precedence over a token file."""
    token_file: str | os.PathLike[str] | None
    """A file that is read for each request, so that tokens can rotate. Default: TROUPE_TOKEN_FILE."""
    authority: str | os.PathLike[str] | None
    """A PEM file with CAs to trust in addition to the system's. Default: TROUPE_AUTHORITY."""
    ssl_context: ssl.SSLContext | None
    """Replaces the TLS settings, including `authority`; for example, to present a client certificate."""
    leader_routing: bool
    """Whether to send a request directly to the node that leads its shard, even if that node is not in `url`.

    This applies if the cluster has several groups and `url` has the address of a node. Default: `True`.
    """


class Cluster:
    """The resolved options, the node that is currently in use, and how long a proxy lets a request wait."""

    def __init__(self, url: Urls, options: Options) -> None:
        if unknown := options.keys() - Options.__annotations__.keys():
            raise TypeError(f"unexpected keyword argument {min(unknown)!r}")
        if url is None:
            url = os.environ.get("TROUPE_URL") or "http://127.0.0.1:7070"
        parts = url.split(",") if isinstance(url, str) else url or [""]
        self.urls = list(dict.fromkeys(map(_base_url, parts)))
        self.url = self.urls[0]
        self.namespace = options.get("namespace") or os.environ.get("TROUPE_NAMESPACE") or "default"
        self.prefix = "/v1" if self.namespace == "default" else f"/v1/ns/{segment(self.namespace, 'namespace')}"
        self._token = None if (token := options.get("token")) is None else Token(token)
        self._token_file = options.get("token_file") or os.environ.get("TROUPE_TOKEN_FILE")
        self._authority = options.get("authority") or os.environ.get("TROUPE_AUTHORITY")
        self._has_own_tls = options.get("ssl_context") is not None
        self.tls = options.get("ssl_context") or _tls(self.urls, self._authority)
        self.leaders = Leaders(self.urls, self.namespace) if options.get("leader_routing", True) else None
        self._shortened: tuple[float, float] | None = None

    def __getstate__(self) -> dict[str, Any]:
        if self._has_own_tls:
            raise TypeError("a client with `ssl_context` cannot be pickled; create one in each process")
        return {**vars(self), "tls": None, "_shortened": None}

    def __setstate__(self, state: dict[str, Any]) -> None:
        vars(self).update(state)
        self.tls = _tls(self.urls, self._authority)

    def wait_limit(self) -> float:
        """Returns the seconds for which a node may hold a request. After a cut, it grows back slowly."""
        if self._shortened is None:
            return math.inf
        limit, since = self._shortened
        return limit * math.pow(2, min((time.monotonic() - since) / _WAIT_DOUBLING_SECONDS, 10))

    def shorten_waits(self, cut_after: float) -> None:
        self._shortened = max(min(cut_after / 2, self.wait_limit()), _WAIT_SECONDS_MIN), time.monotonic()

    def avoid(self, url: str) -> None:
        """Moves on to the next node, unless a concurrent request has already done so."""
        if url == self.url:
            self.url = self.urls[(self.urls.index(url) + 1) % len(self.urls)]

    def backoff(self, failures: int) -> float:
        """Returns the seconds to wait after consecutive failures. Each node is tried once without a delay."""
        rounds, rest = divmod(failures, len(self.urls))
        return 0 if rest else min(0.05 * 2.0 ** min(rounds, 10), 2) * _random.uniform(0.5, 1)

    def headers(self) -> dict[str, str]:
        token = None if self._token is None else self._token.text
        if token is None and self._token_file:
            token = _read_token(self._token_file)
        if not token:
            return {}
        token = token.strip()
        if not (token.isascii() and token.isprintable() and token):
            raise TroupeError("the token must be one line of ASCII characters", code="E-setting")
        return {"Authorization": f"Bearer {token}"}


def with_jitter(seconds: float) -> float:
    """Lengthens a requested delay, so that clients that were refused together do not return together."""
    return seconds * _random.uniform(1, 1.5)


def segment(text: str, name: str) -> str:
    """Encodes a path segment. Dots are escaped so that the keys `.` and `..` survive URL normalization."""
    if not isinstance(text, str) or not text:
        raise InvalidValue(f"the {name} must be a non-empty string, not {text!r}", code="E-bad-address")
    return quote(text, safe="", errors="surrogatepass").replace(".", "%2E")


def is_loopback(url: str) -> bool:
    """Like the `troupe` command, the SDK never uses a proxy for these addresses."""
    host = urlsplit(url).hostname or ""
    try:
        return ipaddress.ip_address(host).is_loopback
    except ValueError:
        return host == "localhost"


def tls_error(url: str, error: BaseException) -> TroupeError | None:
    """Explains a failed connection if its cause is a TLS misconfiguration, which a retry cannot fix."""
    cause: BaseException | None = error
    while cause is not None and not isinstance(cause, ssl.SSLError):
        cause = cause.__cause__ or cause.__context__
    if isinstance(cause, ssl.SSLCertVerificationError):
        hint = "if a private CA issued it, pass `authority` or set TROUPE_AUTHORITY"
        return TroupeError(f"the certificate of {url} is not trusted: {cause}", code="E-https", hint=hint)
    if getattr(cause, "reason", None) in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
        return TroupeError(f"{url} does not use TLS: {cause}", code="E-https", hint="use http:// for this node")
    return None


def _base_url(text: str) -> str:
    url = text.strip().rstrip("/")
    try:
        parts = urlsplit(url)
        has_extras = parts.query or parts.fragment or parts.username is not None
        if url.startswith(("http://", "https://")) and parts.hostname and parts.port != 0 and not has_extras:
            return url
    except ValueError:
        pass
    shown = text.rpartition("@")[2]
    hint = "`url` and TROUPE_URL take base URLs without credentials, such as http://127.0.0.1:7070"
    raise TroupeError(f"invalid node URL {shown!r}", code="E-setting", hint=hint)


def _tls(urls: list[str], authority: str | os.PathLike[str] | None) -> ssl.SSLContext:
    if not any(url.startswith("https:") for url in urls):
        # Loading the system's CAs is slow, and this context is never used.
        return ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context = ssl.create_default_context()
    # Python would reject CAs without a key usage extension, which the `troupe` command accepts.
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    if authority:
        try:
            context.load_verify_locations(authority)
        except OSError as error:
            raise TroupeError(f"cannot load the CA file {authority}: {error}", code="E-setting") from error
    return context


def _read_token(path: str | os.PathLike[str]) -> str:
    try:
        data = Path(path).read_bytes()
        is_utf16 = data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))
        token = data.decode("utf-16" if is_utf16 else "utf-8-sig").strip()
    except (OSError, UnicodeError) as error:
        raise TroupeError(f"cannot read the token file {path}: {error}", code="E-setting") from error
    if not token:
        raise TroupeError(f"the token file {path} is empty", code="E-setting")
    return token
