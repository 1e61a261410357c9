"""A payment server for payments.py that deduplicates like Stripe, and injects faults."""

import collections
import contextlib
import http.server
import json
import threading
import time
import urllib.parse
from dataclasses import dataclass

from testbed import HOST

# The faults of an order's successive requests, chosen by its number. In a step with `rerun`, the package gives up after
# three requests, so the longer lists also need the step's retry, for which the package generates another key.
FAULTS: list[list[str]] = [[], ["slow"], ["refused"], ["dropped"], ["failed"] * 4, ["dropped"] * 4, []]
SLOW_SECONDS = 2
Response = tuple[int, object]


@dataclass
class Charge:
    id: str
    order: int
    cents: int
    parameters: str
    is_in_progress: bool = True


def error(status: int, kind: str, message: str) -> Response:
    return status, {"error": {"type": kind, "message": message}}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: StripeMock

    def do_POST(self) -> None:
        length = int(self.headers["Content-Length"])
        body = self.rfile.read(length)
        # A node can be killed in the middle of a request.
        response = len(body) == length and self.server.answer(self.path, self.headers["Idempotency-Key"], body.decode())
        if not response:
            self.close_connection = True
            return
        text = json.dumps(response[1]).encode()
        self.send_response_only(response[0])
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):
            super().handle()


class StripeMock(http.server.ThreadingHTTPServer):
    """Makes one charge per idempotency key. While `released` is clear, new charges stay in progress."""

    request_queue_size = 256

    def __init__(self) -> None:
        super().__init__((HOST, 0), Handler)
        self.lock, self.released = threading.Lock(), threading.Event()
        self.released.set()
        self.charges: dict[str, Charge] = {}
        # The number of requests for each order.
        self.requests: collections.Counter[int] = collections.Counter()
        self.events: collections.Counter[str] = collections.Counter()
        # Requests that correct workers never send.
        self.violations: list[str] = []
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def ledger(self) -> list[Charge]:
        with self.lock:
            return list(self.charges.values())

    def reject(self, kind: str, message: str) -> Response:
        self.violations.append(message)
        return error(400, kind, message)

    def answer(self, path: str, key: str | None, parameters: str) -> Response | None:
        """Returns the response, or `None` to drop the connection."""
        if path != "/v1/charges" or not key:
            return self.reject("invalid_request_error", f"unexpected request to {path} with key {key}: {parameters}")
        form = dict(urllib.parse.parse_qsl(parameters))
        order = int(form["metadata[order]"])
        with self.lock:
            fault = next(iter(FAULTS[order % len(FAULTS)][self.requests[order] :]), None)
            self.requests[order] += 1
            charge = self.charges.get(key)
            if charge and charge.parameters != parameters:
                return self.reject("idempotency_error", f"the key of {charge} was reused for {parameters}")
            if charge and charge.is_in_progress:
                self.events["in progress"] += 1
                return error(409, "idempotency_error", "a request with this key is in progress")
            self.events[fault or ("replayed" if charge else "normal")] += 1
            if fault == "refused":
                return error(503, "api_error", "the request was not processed")
            if not charge:
                charge = self.charges[key] = Charge(f"ch_{len(self.charges)}", order, int(form["amount"]), parameters)
        if charge.is_in_progress:
            time.sleep(SLOW_SECONDS if fault == "slow" else 0)
            self.released.wait()
            charge.is_in_progress = False
        if fault == "failed":
            return error(502, "api_error", "a gateway lost the response")
        return None if fault == "dropped" else (200, {"id": charge.id, "object": "charge", "amount": charge.cents})
