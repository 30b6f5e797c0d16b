"""A client program for `store.py` that makes the mistake which its argument names."""

import json
import sys
import time
from http.client import HTTPConnection
from typing import Any

Message = dict[str, Any]
mistake = sys.argv[1]
opening = json.loads(input())
print(json.dumps({"id": opening["id"], "type": "ok", "concurrent": mistake == "sticks"}), flush=True)
writers: set[str] = set()


def is_impatient(key: str) -> bool:
    """Whether a request has a short timeout that counts as `fail`. The keys of the doctor begin with `whitewater-`."""
    return mistake == "timeout-is-fail" or (mistake == "timeout-of-load-is-fail" and "whitewater-" not in key)


def send(node: str, method: str, path: str, body: str = "") -> tuple[int, str]:
    timeout = 0.25 if is_impatient(path) else opening["timeout_ms"] / 1000
    connection = HTTPConnection(opening["nodes"][node], timeout=timeout)
    connection.request(method, path, body.encode())
    response = connection.getresponse()
    return response.status, response.read().decode()


def answer(request: Message) -> Message:
    node, path = request["node"], f"/kv/{request.get('key')}"
    if request["f"] == "status":
        return {"type": "ok", "role": "leader" if '"leader"' in send(node, "GET", "/status")[1] else "follower"}
    if mistake == "sticks" and len(writers) > 1:
        raise ConnectionError("the connection broke in a failover")
    if mistake == "ignores-node":
        status, leader = send("n1", "GET", "/leader")
        node = leader if status == 200 else "n1"
    if request["f"] == "cas" and mistake == "compares-itself":
        status, text = send(node, "GET", path)
        if status in (200, 404):
            if (text if status == 200 else None) != request["expected"]:
                return {"type": "mismatch"}
            time.sleep(0.05)
            status, text = send(node, "PUT", path, request["value"])
    elif request["f"] == "cas":
        if mistake == "crashes":
            sys.exit("cannot swap")
        if mistake == "hangs":
            time.sleep(600)
        if mistake == "nonsense":
            print("swapping", flush=True)
        swap = json.dumps({"expected": request["expected"], "value": request["value"]})
        for _ in range(2 if mistake == "retries" else 1):
            status, text = send(node, "POST", f"/cas/{request['key']}", swap)
    elif request["f"] == "write":
        status, text = send(node, "PUT", path, request["value"])
        if status == 200:
            writers.add(node)
    else:
        status, text = send(node, "GET", path)
        if status in (200, 404):
            return {"type": "ok", "value": text if status == 200 else None}
    kind = {200: "ok", 409: "mismatch", 503: "fail"}.get(status, "unknown")
    return {"type": kind} if kind in ("ok", "mismatch") else {"type": kind, "error": text}


for line in sys.stdin:
    request = json.loads(line)
    try:
        result = answer(request)
    except OSError as error:
        result = {"type": "fail" if is_impatient(request.get("key", "")) else "unknown", "error": str(error)}
    print(json.dumps({"id": request["id"], **result}), flush=True)
