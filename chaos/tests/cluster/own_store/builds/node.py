"""A store of one node. Its first argument says what is wrong with it.

sound: nothing. hungry: needs a fifth more CPU time. waiting: waits 2 ms in each operation. unsynced: never syncs its log.
"""

import http.server
import json
import os
import sys
import threading
import time

BUILD, PORT, DATA = sys.argv[1:]

log = open(f"{DATA}/log", "a+")  # noqa: SIM115 (open until the node is killed)
os.fsync(os.open(DATA, os.O_RDONLY))
log.seek(0)
values: dict[str, str] = dict(json.loads(line) for line in log if line.startswith('["') and line.endswith('"]\n') and "\0" not in line)
lock = threading.Lock()


def waste() -> None:
    began = time.process_time()
    while True:
        time.sleep(0.05)
        while time.thread_time() < (time.process_time() - began) / 6:
            pass


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, wbufsize, disable_nagle_algorithm = "HTTP/1.1", -1, True

    def log_message(self, format: str, *args: object) -> None:
        pass

    def do_PUT(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        with lock:
            print(json.dumps([self.path, body]), file=log, flush=True)
            if BUILD != "unsynced":
                os.fsync(log.fileno())
            values[self.path] = body
        self.answer("")

    def do_GET(self) -> None:
        self.answer(values.get(self.path))

    def answer(self, text: str | None) -> None:
        if BUILD == "waiting":
            time.sleep(0.002)
        body = (text or "").encode()
        self.send_response(404 if text is None else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


if BUILD == "hungry":
    threading.Thread(target=waste, daemon=True).start()
http.server.ThreadingHTTPServer.request_queue_size = 256
http.server.ThreadingHTTPServer(("127.0.0.1", int(PORT)), Handler).serve_forever()
