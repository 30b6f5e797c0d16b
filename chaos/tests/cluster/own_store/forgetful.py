"""A store of one node, in memory. After a pause, it acknowledges so many writes without keeping them."""

import signal
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

PORT, LOSSES = int(sys.argv[1]), int(sys.argv[2])
values: dict[str, bytes] = {}
to_lose = threading.Semaphore(0)


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1
    disable_nagle_algorithm = True

    def log_message(self, format: str, *args: object) -> None:
        pass

    def answer(self, status: int, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_PUT(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if not to_lose.acquire(blocking=False):
            values[self.path] = body
        self.answer(200, b"")

    def do_GET(self) -> None:
        self.answer(200 if self.path in values else 404, values.get(self.path, b""))


if LOSSES:
    signal.signal(signal.SIGCONT, lambda *_: to_lose.release(LOSSES))
ThreadingHTTPServer.request_queue_size = 1024
ThreadingHTTPServer(("127.0.0.1", PORT), Handler).serve_forever(0.01)
