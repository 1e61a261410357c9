"""An OTLP/HTTP collector that counts spans by name, and can be slow or unavailable."""

import threading
import time
from collections import Counter
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from testbed import HOST

# The field numbers of ExportTraceServiceRequest, ResourceSpans, ScopeSpans and Span.
RESOURCE_SPANS, SCOPE_SPANS, SPANS, SPAN_ID, NAME = 1, 2, 2, 2, 5


def read_varint(data: bytes, offset: int) -> tuple[int, int]:
    value = shift = 0
    while True:
        byte, offset = data[offset], offset + 1
        value |= (byte & 0x7F) << shift
        if byte < 0x80:
            return value, offset
        shift += 7


def fields(message: bytes, wanted: int) -> Iterator[bytes]:
    """Yields the values of a length-delimited field of a Protocol Buffers message."""
    offset = 0
    while offset < len(message):
        tag, offset = read_varint(message, offset)
        if tag & 7 in (1, 5):
            offset += 8 if tag & 7 == 1 else 4
            continue
        value, offset = read_varint(message, offset)
        if tag & 7 == 2:
            if tag >> 3 == wanted:
                yield message[offset : offset + value]
            offset += value


class SpanCollector(ThreadingHTTPServer):
    """A span that arrives twice is counted once."""

    def __init__(self, delay_seconds: float) -> None:
        super().__init__((HOST, 0), Handler)
        self.delay_seconds, self.is_available = delay_seconds, True
        self.variables = {
            "OTEL_EXPORTER_OTLP_ENDPOINT": f"http://{HOST}:{self.server_port}",
            "OTEL_EXPORTER_OTLP_PROTOCOL": "http/protobuf",
        }
        self.names: Counter[str] = Counter()
        self.ids: set[bytes] = set()
        self.lock = threading.Lock()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def add(self, request: bytes) -> None:
        scopes = (scope for resource in fields(request, RESOURCE_SPANS) for scope in fields(resource, SCOPE_SPANS))
        with self.lock:
            for span in (span for scope in scopes for span in fields(scope, SPANS)):
                if (span_id := next(fields(span, SPAN_ID))) not in self.ids:
                    self.ids.add(span_id)
                    self.names[next(fields(span, NAME)).decode()] += 1


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: SpanCollector

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        time.sleep(self.server.delay_seconds)
        is_available = self.server.is_available
        if is_available and self.path == "/v1/traces":
            self.server.add(body)
        self.send_response(200 if is_available else 503)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *arguments: object) -> None:
        pass
