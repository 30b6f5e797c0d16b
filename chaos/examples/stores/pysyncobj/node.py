# mypy: allow-subclassing-any, allow-untyped-decorators, disable-error-code="import-not-found,import-untyped"
"""A dictionary that PySyncObj replicates, behind HTTP. The body of a request is a JSON list of arguments."""
import json
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from pysyncobj import SyncObj, SyncObjConf, SyncObjException, batteries, replicated


class Dictionary(batteries.ReplDict):
    @replicated
    def log(self, key: str, *swap: str | None) -> object:
        found = self.get(key)  # A read through the log. With an expected and a new value, also a swap.
        if swap and found == swap[0]:
            self.rawData()[key] = swap[1]
        return found

class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        arguments = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        local = {"/local": data.get, "/status": lambda: reported[0]}.get(self.path)
        try:
            status, result = 200, local(*arguments) if local else getattr(data, self.path[1:])(*arguments, sync=True, timeout=5)
        except SyncObjException as error:
            status, result = 503, error.errorCode
        body = json.dumps(result, default=str)
        self.wfile.write(f"HTTP/1.0 {status} \r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())

port, raft, others, directory = sys.argv[1:]
data = Dictionary()
settings = SyncObjConf(journalFile=f"{directory}/journal", fullDumpFile=f"{directory}/dump", commandsWaitLeader=False, connectionRetryTime=0.5)
node = SyncObj(raft, others.split(",") if others else [], settings, consumers=[data])
# Between two ticks, role and term belong together. Another thread could see the role of a deposed leader with its new term.
reported = [node.getStatus()]
node.addOnTickCallback(lambda: reported.__setitem__(0, node.getStatus()))
ThreadingHTTPServer.request_queue_size = 128
ThreadingHTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()
