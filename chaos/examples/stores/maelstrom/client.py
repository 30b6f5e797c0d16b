import hashlib
import json
import random
import socket
from typing import Any

from whitewater import Fail, Node, serve

texts: dict[int, str] = {}

def number(text: str) -> int:
    """The keys and values of `lin-kv` are numbers."""
    texts[digest := int(hashlib.sha256(text.encode()).hexdigest()[:13], 16)] = text
    return digest

class Client:
    def __init__(self, node: Node) -> None:
        self.file = socket.create_connection((node.host, node.port)).makefile("rw")
        self.envelope, self.id = {"src": f"c{random.getrandbits(48)}{node.name[-1]}", "dest": node.name}, 0

    def ask(self, kind: str, key: str, values: dict[str, str], *answers: int) -> Any:
        self.id += 1
        body = {"type": kind, "msg_id": self.id, **{name: number(text) for name, text in {"key": key, **values}.items()}}
        print(json.dumps({**self.envelope, "id": self.id, "body": body}), file=self.file, flush=True)
        while (reply := json.loads(self.file.readline())["body"])["in_reply_to"] != self.id:
            pass
        if reply["type"] != f"{kind}_ok" and reply["code"] not in answers:
            raise (Fail if reply["code"] in (1, 10, 11, 12, 14, 20, 21, 22, 30) else RuntimeError)(reply)
        return reply

    def read(self, key: str) -> str | None:
        value = self.ask("read", key, {}, 20).get("value")
        return None if value is None else texts[value]
    def write(self, key: str, value: str) -> None:
        self.ask("write", key, {"value": value})
    def cas(self, key: str, expected: str, value: str) -> bool:
        return bool(self.ask("cas", key, {"from": expected, "to": value}, 20, 22)["type"] == "cas_ok")

serve(Client)
