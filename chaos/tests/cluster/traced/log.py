"""A store of one node with a log and checkpoints: log.py BUG PORT DATA. The bugs:

* `retries-syncs`: it repeats a failed sync, and takes the success of the second one for that of the first.
* `ignores-short-writes`: it does not look at how much was written.
* `no-directory-sync`: it does not sync the name of its new checkpoint.
* `segfaults`: it ends by SIGSEGV after an error.
* `removes-first`: it removes the old checkpoint before the new one has its name.
* `unsynced-key`: it writes a file with its key after ten values, never syncs it, and does not start if that is empty.
"""

import json
import os
import resource
import signal
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

BUG, PORT = sys.argv[1], int(sys.argv[2])
# Each record has a page of its own, so no later one writes it again.
RECORD_BYTES = 4096
CHECKPOINT_RECORDS = 20 if BUG in ("none", "no-directory-sync", "removes-first") else 1_000_000
os.chdir(sys.argv[3])
log, directory = os.open("log", os.O_RDWR | os.O_CREAT | os.O_APPEND), os.open(".", os.O_RDONLY)
os.fsync(directory)
if Path("key").exists() and Path("key").read_text() != "identity":
    sys.exit("error: corrupt key")
checkpoint = Path("checkpoint")
values: dict[str, str] = json.loads(checkpoint.read_text()) if checkpoint.exists() else {}


def save() -> None:
    with open("temporary", "w") as file:
        json.dump(values, file)
        file.flush()
        os.fsync(file)
    if BUG == "removes-first":
        checkpoint.unlink(missing_ok=True)
        os.fsync(directory)
    os.rename("temporary", checkpoint)
    if BUG != "no-directory-sync":
        os.fsync(directory)
    os.ftruncate(log, 0)
    os.fsync(log)


def put(key: str, value: str) -> None:
    record = json.dumps({key: value}).rjust(RECORD_BYTES - 1).encode() + b"\n"
    while record:
        written = os.write(log, record)
        record = b"" if BUG == "ignores-short-writes" else record[written:]
    try:
        os.fsync(log)
    except OSError:
        if BUG != "retries-syncs":
            raise
        os.fsync(log)
    values[key] = value
    if BUG == "unsynced-key" and len(values) >= 10 and not Path("key").exists():
        Path("new-key").write_text("identity")
        os.rename("new-key", "key")
    if os.fstat(log).st_size >= CHECKPOINT_RECORDS * RECORD_BYTES:
        save()


class Handler(BaseHTTPRequestHandler):
    def answer(self, status: int, body: str = "") -> None:
        self.wfile.write(f"HTTP/1.0 {status} Status\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())

    def do_GET(self) -> None:
        self.answer(200 if self.path in values else 404, values.get(self.path, ""))

    def do_PUT(self) -> None:
        value = self.rfile.read(int(self.headers["Content-Length"])).decode()
        try:
            put(self.path, value)
        except OSError as error:
            if BUG == "segfaults":
                resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
                signal.raise_signal(signal.SIGSEGV)
            sys.exit(f"error: {error}")
        self.answer(200)


for line in Path("log").read_text().replace("\0", "").splitlines(keepends=True):
    if line.lstrip().startswith("{") and line.endswith("}\n"):
        values.update(json.loads(line))
save()
HTTPServer.request_queue_size = 128
HTTPServer(("127.0.0.1", PORT), Handler).serve_forever()
