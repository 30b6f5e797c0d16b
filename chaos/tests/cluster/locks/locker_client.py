"""The client of locker.py."""

import json
import socket

from whitewater import Acquisition, Node, serve


class Client:
    def __init__(self, node: Node) -> None:
        self.stream = socket.create_connection((node.host, node.port)).makefile("rw")

    def call(self, *request: object) -> str:
        print(json.dumps(request), file=self.stream, flush=True)
        return self.stream.readline()

    def read(self, key: str) -> object:
        return json.loads(self.call("read", key))

    def write(self, key: str, value: str) -> None:
        json.loads(self.call("write", key, value))

    def acquire(self, key: str, owner: str, ttl_ms: int) -> Acquisition:
        return Acquisition(*json.loads(self.call("acquire", key, owner, ttl_ms / 1000)))

    def renew(self, key: str, owner: str, ttl_ms: int) -> bool:
        return bool(json.loads(self.call("renew", key, owner, ttl_ms / 1000)))

    def release(self, key: str, owner: str) -> bool:
        return bool(json.loads(self.call("release", key, owner)))


serve(Client)
