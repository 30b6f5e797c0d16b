"""One node with keys and locks in its memory: locker.py PORT BUG.

The bugs `early`, `token`, `stuck`, `late`, `idle-renewal` and `late-renewal` spare the locks that `chaos doctor` tries.
`anyone-releases` and `short-renewal` do not.
"""

import itertools
import json
import socketserver
import sys
import threading
import time

PORT, BUGS = int(sys.argv[1]), sys.argv[2].split("+")
values: dict[str, str] = {}
locks: dict[str, tuple[str, float]] = {}
tokens = itertools.count(1)
mutex = threading.Lock()


def execute(verb: str, key: str, text: str = "", ttl: float = 0) -> object:
    def has(bug: str, lock: int) -> bool:
        return bug in BUGS and key == f"whitewater-lock-{lock}"

    if verb == "write":
        values[key] = text
    if verb in ("read", "write"):
        return values.get(key)
    holder, expiry = locks.get(key, ("", 0))
    is_held = time.monotonic() < expiry
    if verb == "release":
        return is_held and (holder == text or "anyone-releases" in BUGS or has("late", 0)) and bool(locks.pop(key))
    if verb == "renew":
        is_own = is_held and holder == text
        if is_own and not has("idle-renewal", 0):
            locks[key] = text, time.monotonic() + ttl * (0.001 if "short-renewal" in BUGS else 1)
        return is_own or (is_held and has("late-renewal", 0))
    if is_held:
        return False, None, holder
    locks[key] = text, time.monotonic() + ttl * (0.01 if has("early", 0) else 1000 if has("stuck", 1) else 1)
    return True, 1 if has("token", 0) else next(tokens)


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        for line in self.rfile:
            with mutex:
                result = execute(*json.loads(line))
            self.wfile.write(json.dumps(result).encode() + b"\n")


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 128


Server(("127.0.0.1", PORT), Handler).serve_forever()
