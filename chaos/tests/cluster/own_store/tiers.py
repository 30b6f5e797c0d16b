"""A store with two kinds of process: tiers.py data PORT DIRECTORY FORMAT, and tiers.py gateway PORT ADDRESS.

A data node sees only the files of its own format. A gateway passes requests on to a data node.
"""

import sys
import threading
from http.client import HTTPConnection, HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

KIND, PORT, SOURCE = sys.argv[1:4]
lock = threading.Lock()


def execute(path: str, value: bytes) -> tuple[int, bytes]:
    if KIND == "gateway":
        try:
            link = HTTPConnection(SOURCE, timeout=5)
            link.request("PUT", path, value)
            answer = link.getresponse()
            return answer.status, answer.read()
        except (OSError, HTTPException):
            return 502, b""
    file, temporary = Path(f"{SOURCE}{path}.{sys.argv[4]}"), Path(SOURCE, ".new")
    with lock:
        if value:
            temporary.write_bytes(value)
            temporary.replace(file)
        return (200, file.read_bytes()) if file.exists() else (404, b"")


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        status, body = execute(self.path, self.rfile.read(int(self.headers.get("Content-Length", 0))))
        self.wfile.write(b"HTTP/1.0 %d Status\r\nContent-Length: %d\r\n\r\n%b" % (status, len(body), body))

    do_PUT = do_GET


ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer(("127.0.0.1", int(PORT)), Handler).serve_forever()
