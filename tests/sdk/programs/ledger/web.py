"""Passes the driver's HTTP requests to a function."""

import json
import os
from socketserver import ThreadingMixIn
from wsgiref.simple_server import WSGIRequestHandler, WSGIServer, make_server


class Server(ThreadingMixIn, WSGIServer):
    request_queue_size = 128


class QuietHandler(WSGIRequestHandler):
    def log_message(self, *_):
        pass


def wsgi(function):
    def application(environ, start_response):
        request = json.loads(environ["wsgi.input"].read(int(environ["CONTENT_LENGTH"])))
        start_response("200 OK", [("Content-Type", "application/json")])
        return [json.dumps(function(request)).encode()]

    return application


def serve(application):
    make_server("127.0.0.1", int(os.environ["PORT"]), application, Server, QuietHandler).serve_forever()
