"""A client for one node. This one speaks HTTP: replace that with the client library of the store.

whitewater.py lists the further operations: cas, create, delete and status.
"""

from __future__ import annotations

from http.client import HTTPConnection

from whitewater import Fail, Node, serve


class Client:
    def __init__(self, node: Node) -> None:
        # Stay with this node, give up after its timeout, and turn off retries.
        self.connection = HTTPConnection(node.host, node.port, timeout=node.timeout)
        self.connection.connect()

    def read(self, key: str) -> str | None:
        return self.request("GET", key, None)

    def write(self, key: str, value: str) -> None:
        self.request("PUT", key, value.encode())

    def request(self, method: str, key: str, body: bytes | None) -> str | None:
        self.connection.request(method, f"/kv/{key}", body)
        response = self.connection.getresponse()
        text = response.read().decode()
        if response.status == 200:
            return text
        if response.status == 404 and method == "GET":
            return None
        if "not the leader" in text:
            raise Fail(text)  # only if it was not executed, and never will be
        raise RuntimeError(f"{response.status} {text}")  # the outcome is unknown


# If the driver is thread-safe and costly to open, `shared=True` makes one client for each node.
serve(Client)
