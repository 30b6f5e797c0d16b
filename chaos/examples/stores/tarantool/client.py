from typing import Any

import tarantool
from whitewater import Fail, Node, serve

BARRIERS = {"memory": "", "log": "kv:replace { 'barrier' }"}

class Client:
    def __init__(self, node: Node) -> None:
        self.connection = tarantool.Connection(
            node.host, node.port, socket_timeout=node.timeout, connection_timeout=node.timeout, fetch_schema=False
        )
        self.close = self.connection.close
        reads = node.settings.get("reads", "memory")
        if reads not in BARRIERS:
            raise SystemExit(f"the setting `reads` is `{reads}`; write `memory` or `log`")
        self.barrier = BARRIERS[reads]

    def run(self, lua: str, *arguments: str) -> Any:
        """Nothing else runs on the node until the commit begins, so a swap is atomic there."""
        start = "if box.info.ro then return false end local kv, key, value, expected = box.space.kv, ..."
        transaction = f"box.atomic(function() {self.barrier} {lua} end)"
        is_master, *result = self.connection.eval(f"{start} return true, {transaction}", arguments)
        if not is_master:
            raise Fail("the node is read-only")
        return result[0] if result else None

    def read(self, key: str) -> Any:
        return self.run("return (kv:get(key) or {})[2]", key)

    def write(self, key: str, value: str) -> None:
        self.run("kv:replace { key, value }", key, value)

    def cas(self, key: str, expected: Any, value: str) -> Any:
        return self.run("return (kv:get(key) or {})[2] == expected and kv:replace { key, value } ~= nil", key, value, expected)

    def create(self, key: str, value: str) -> Any:
        return self.cas(key, None, value)

    def delete(self, key: str) -> None:
        self.run("kv:delete(key)", key)

serve(Client)
