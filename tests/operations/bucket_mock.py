"""A strict and unreliable S3 server in memory, for restores.py.

It requires checksums as Object Lock does, and parts of equal size. It has no `DeleteObjects`. On request, it throttles
uploads and breaks downloads.
"""

import base64
import collections
import contextlib
import email.utils
import hashlib
import http.server
import threading
import time
import urllib.parse
from dataclasses import dataclass, field

from testbed import HOST

BUCKET = "backups"


@dataclass
class Response:
    status: int = 200
    body: bytes = b""
    headers: dict[str, str] = field(default_factory=dict)


@dataclass
class Object:
    data: bytes
    uploaded: float


def xml(status: int, text: str) -> Response:
    return Response(status, text.encode())


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: BucketMock

    def do_GET(self) -> None:
        url = urllib.parse.urlsplit(self.path)
        key = urllib.parse.unquote(url.path).removeprefix(f"/{BUCKET}").lstrip("/")
        query = dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True))
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with self.server.lock:
            response = self.route(key, query, body)
        self.send_response_only(response.status)
        for name, value in {"Content-Length": str(len(response.body)), **response.headers}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            sent = response.body[: self.server.break_after_bytes if key else None]
            self.wfile.write(sent)
            if len(sent) < len(response.body):
                self.server.events["broken download"] += 1
                self.close_connection = True

    do_HEAD = do_PUT = do_POST = do_DELETE = do_GET

    def refuse(self, status: int, code: str) -> Response:
        self.server.events[code] += 1
        return xml(status, f"<Error><Code>{code}</Code></Error>")

    def route(self, key: str, query: dict[str, str], body: bytes) -> Response:
        server = self.server
        if time.monotonic() < server.throttled_until:
            return self.refuse(503, "SlowDown")
        if "uploads" in query:
            server.uploads[upload := str(time.monotonic_ns())] = {}
            result = f"<UploadId>{upload}</UploadId>"
            return xml(200, f"<InitiateMultipartUploadResult>{result}</InitiateMultipartUploadResult>")
        if "uploadId" in query:
            return self.continue_upload(key, query, body)
        if self.command == "DELETE":
            server.objects.pop(key, None)
            server.events["deletion"] += 1
            return Response(204)
        if self.command not in ("GET", "HEAD"):
            return self.refuse(400, "NotImplemented")
        return self.download(key) if key else self.listing(query.get("prefix", ""))

    def continue_upload(self, key: str, query: dict[str, str], body: bytes) -> Response:
        server = self.server
        if self.command == "PUT":
            if self.headers["x-amz-checksum-sha256"] != base64.b64encode(hashlib.sha256(body).digest()).decode():
                return self.refuse(400, "InvalidRequest")
            server.uploads[query["uploadId"]][int(query["partNumber"])] = body
            server.throttled_until, server.throttle_seconds = time.monotonic() + server.throttle_seconds, 0
            return Response(headers={"ETag": f'"{query["partNumber"]}"'})
        parts = [part for _, part in sorted(server.uploads.pop(query["uploadId"]).items())]
        if self.command == "DELETE":
            return Response(204)
        if any(len(part) != len(parts[0]) for part in parts[:-1]) or len(parts[-1]) > len(parts[0]):
            return self.refuse(400, "InvalidPart")
        server.objects[key] = Object(b"".join(parts), time.time())
        server.most_parts = max(server.most_parts, len(parts))
        return xml(200, "<CompleteMultipartUploadResult><ETag>whole</ETag></CompleteMultipartUploadResult>")

    def download(self, key: str) -> Response:
        if not (found := self.server.objects.get(key)):
            return self.refuse(404, "NoSuchKey")
        headers = {"ETag": f'"{found.uploaded}"', "Last-Modified": email.utils.formatdate(found.uploaded, usegmt=True)}
        if not (wanted := self.headers["Range"]):
            return Response(200, found.data, headers)
        first, size = int(wanted.removeprefix("bytes=").partition("-")[0]), len(found.data)
        return Response(206, found.data[first:], {**headers, "Content-Range": f"bytes {first}-{size - 1}/{size}"})

    def listing(self, prefix: str) -> Response:
        rows = ""
        for key, found in sorted(self.server.objects.items()):
            if key.startswith(prefix):
                modified = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(found.uploaded))
                fields = f"<Key>{key}</Key><LastModified>{modified}</LastModified><Size>{len(found.data)}</Size>"
                rows += f"<Contents>{fields}</Contents>"
        return xml(200, f"<ListBucketResult>{rows}</ListBucketResult>")

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError):
            super().handle()


class BucketMock(http.server.ThreadingHTTPServer):
    """`throttle_seconds` of 503 responses follow the next part. Each download ends after `break_after_bytes`."""

    def __init__(self) -> None:
        super().__init__((HOST, 0), Handler)
        self.lock = threading.Lock()
        self.objects: dict[str, Object] = {}
        self.uploads: dict[str, dict[int, bytes]] = {}
        self.events: collections.Counter[str] = collections.Counter()
        self.throttle_seconds, self.throttled_until, self.most_parts = 0, 0.0, 0
        self.break_after_bytes: int | None = None
        self.variables = {
            "AWS_ACCESS_KEY_ID": "troupe",
            "AWS_SECRET_ACCESS_KEY": "operations-test",
            "AWS_ENDPOINT_URL": f"http://{HOST}:{self.server_port}",
        }
        threading.Thread(target=self.serve_forever, daemon=True).start()
