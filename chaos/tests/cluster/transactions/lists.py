"""One node with keys and lists in its memory, and optimistic transactions: lists.py PORT BUG. The bugs:

* `ignores-reads`: a commit checks only the keys that it has written.
* `keeps-aborted`: a transaction that fails leaves its appends.
* `sorts`: a read gives the elements in ascending order.
"""

import json
import socketserver
import sys
import threading
import time

PORT, BUG = int(sys.argv[1]), sys.argv[2]
values: dict[str, str] = {}
lists: dict[str, list[str]] = {}
mutex = threading.Lock()


def transact(steps: list[tuple[str, str | None]]) -> list[list[str]] | None:
    with mutex:
        snapshot = {key: lists.get(key, []) for key, _ in steps}
    own, results = dict(snapshot), []
    for key, element in steps:
        if element is not None:
            own[key] = own[key] + [element]
        results.append(sorted(own[key]) if BUG == "sorts" else own[key])
    # So that transactions overlap.
    time.sleep(0.005)
    written = {key for key in own if own[key] != snapshot[key]}
    checked = snapshot if written and BUG != "ignores-reads" else written
    with mutex:
        is_conflict = any(lists.get(key, []) != snapshot[key] for key in checked)
        if not is_conflict or BUG == "keeps-aborted":
            lists.update({key: lists.get(key, []) + own[key][len(snapshot[key]) :] for key in written})
    return None if is_conflict else results


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        for line in self.rfile:
            verb, *arguments = json.loads(line)
            if verb == "write":
                values[arguments[0]] = arguments[1]
            result = transact(arguments) if verb == "txn" else values.get(arguments[0])
            self.wfile.write(json.dumps(result).encode() + b"\n")


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 128


Server(("127.0.0.1", PORT), Handler).serve_forever()
