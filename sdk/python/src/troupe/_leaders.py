"""Finds the node that leads an instance's shard, which saves the cluster from forwarding the request."""

import bisect
import json
import re
import time
from collections.abc import Sequence
from dataclasses import dataclass
from urllib.parse import urlsplit
from urllib.request import getproxies, proxy_bypass

from xxhash import xxh3_64_intdigest

LEADERS = "troupe-leaders"
"""In a request, the version of the client's map. In a response, the current map if it has another version."""

# How long a node is left out after its first failure. The time doubles, because a firewall may hide the node.
_AVOID_SECONDS = 5.0
_AVOID_SECONDS_MAX = 600.0
_KEY_GROUP = re.compile(r"\{([^}]+)\}")


@dataclass(frozen=True)
class _Routes:
    shards: int
    first_shards: list[int]
    leaders: list[str | None]


class Leaders:
    """The latest map of a cluster that has several groups. Threads share it, so each field is replaced as a whole."""

    def __init__(self, configured: Sequence[str], namespace: str) -> None:
        self.version = "-"
        self._configured = configured
        self._seed = xxh3_64_intdigest(namespace.encode(errors="surrogatepass"))
        self._routes: _Routes | None = None
        self._avoided: dict[str, tuple[float, float]] = {}

    def update(self, header: str) -> None:
        """Adopts the map of a response. A map that cannot be used costs only speed, so this never fails."""
        try:
            leader_map = json.loads(header)
            urls = self._reachable([url.rstrip("/") for url in leader_map["urls"]])
            groups = leader_map["groups"]
            leaders = [None if index is None else urls[index] for _, index in groups]
            routes = _Routes(int(leader_map["shards"]), [int(first) for first, _ in groups], leaders)
            self._routes = routes if routes.shards > 0 and any(leaders) else None
            if leader_map["version"].isascii() and leader_map["version"].isalnum():
                self.version = leader_map["version"]
        except (AttributeError, LookupError, TypeError, ValueError):
            self._routes = None

    def find(self, key: str | None) -> str | None:
        """Returns the leader for an instance key, unless it is unknown or has failed recently."""
        routes = self._routes
        # The shard of an instance without a key depends on its worker's name, which a rename can forward.
        if routes is None or key is None or key == "default":
            return None
        group = match[1] if (match := _KEY_GROUP.match(key)) else key
        shard = xxh3_64_intdigest(group.encode(errors="surrogatepass"), self._seed) % routes.shards
        leader = routes.leaders[bisect.bisect_right(routes.first_shards, shard) - 1]
        until, _ = self._avoided.get(leader or "", (0, 0))
        return leader if until <= time.monotonic() else None

    def succeeded(self, url: str) -> None:
        self._avoided.pop(url, None)

    def failed(self, url: str) -> None:
        until, period = self._avoided.get(url, (0, _AVOID_SECONDS / 2))
        if until <= (now := time.monotonic()):
            period = min(2 * period, _AVOID_SECONDS_MAX)
            self._avoided[url] = now + period, period

    def _reachable(self, advertised: list[str]) -> list[str | None]:
        """Blanks the URLs that are out of bounds. A client that knows only a load balancer must not go around it."""
        scheme = next((urlsplit(url).scheme for url in self._configured if url in advertised), None)
        return [url if urlsplit(url).scheme == scheme and not _has_proxy(url) else None for url in advertised]


def _has_proxy(url: str) -> bool:
    parts = urlsplit(url)
    return bool(getproxies().keys() & {parts.scheme, "all"}) and not proxy_bypass(parts.hostname or "")
