"""A client program that keeps the values itself and answers at once, so that it holds `loadgen` up as little as Python can."""

import json
import os
import sys

values: dict[str, str] = {}


def answer(line: bytes) -> str:
    request = json.loads(line)
    fields: dict[str, object] = {}
    match request.get("f"):
        case "read":
            fields["value"] = values.get(request["key"])
        case "write":
            values[request["key"]] = request["value"]
        case "delete":
            values.pop(request["key"], None)
        case _:
            fields["concurrent"] = True
    return json.dumps({"id": request["id"], "type": "ok", **fields}) + "\n"


rest = b""
while chunk := os.read(0, 1 << 20):
    *lines, rest = (rest + chunk).split(b"\n")
    sys.stdout.write("".join(map(answer, lines)))
    sys.stdout.flush()
