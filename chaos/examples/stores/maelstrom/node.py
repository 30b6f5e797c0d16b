"""The simplest node for `lin-kv`: n1 has the data in memory, and sends copies to the others. With --local-reads, these answer reads."""
import json
import sys
from typing import Any

data: dict[int, int] = {}

def send(to: str, body: dict[str, Any], source: str = "") -> None:
    print(json.dumps({"src": source or me, "dest": to, "body": body}), flush=True)

for message in map(json.loads, sys.stdin):
    body = message["body"]
    kind, key = body["type"], body.get("key")
    reply = {"type": f"{kind}_ok", "in_reply_to": body.get("msg_id")}
    if kind == "init":
        me, (primary, *others) = body["node_id"], body["node_ids"]
    elif kind == "copy":
        data[key] = body["value"]
        continue
    elif me != primary and not (kind == "read" and "--local-reads" in sys.argv):
        send(primary, body, message["src"])
        continue
    elif kind != "write" and key not in data:
        reply.update(type="error", code=20)
    elif kind == "read":
        reply.update(value=data[key])
    elif kind == "cas" and data[key] != body["from"]:
        reply.update(type="error", code=22)
    else:
        data[key] = body["to" if kind == "cas" else "value"]
        for other in others:
            send(other, {"type": "copy", "key": key, "value": data[key]})
    send(message["src"], reply)
