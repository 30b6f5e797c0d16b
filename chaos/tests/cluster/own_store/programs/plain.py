"""A client of store.py without the shipped loop: it takes one request at a time.

It misbehaves as the key of a write says, or, with an argument, at its tenth write of the load.
"""

import http.client
import json
import subprocess
import sys
import time
from typing import Any
from urllib.parse import quote


def misbehave(how: str) -> None:
    if how == "crashes":
        sys.exit("out of luck")
    if how == "babbles":
        print("debug: writing", flush=True)
    if how == "hangs":
        time.sleep(600)


def execute(request: dict[str, Any]) -> dict[str, Any]:
    connection = http.client.HTTPConnection(opening["nodes"][request["node"]], timeout=opening["timeout_ms"] / 1000)
    path = f"/kv/{quote(request['key'])}" if "key" in request else "/status"
    connection.request("PUT" if request["f"] == "write" else "GET", path, request.get("value", "").encode())
    response = connection.getresponse()
    body = response.read().decode()
    if response.status not in (200, 404):
        return {"type": "fail" if response.status == 503 else "unknown", "error": body}
    if request["f"] == "status":
        status = json.loads(body)
        return {**status, "type": "ok", "role": "leader" if status["role"] == "leader" else "follower"}
    return {"type": "ok", "value": body if response.status == 200 else None}


mistake, writes = "".join(sys.argv[1:]), 0
opening = json.loads(input())
if mistake == "refuses":
    print(json.dumps({"id": opening["id"], "type": "fail", "error": "no licence"}), flush=True)
if mistake == "forks":
    subprocess.Popen(["sh", "-c", "sleep 600; exit", __file__], stdin=subprocess.DEVNULL, start_new_session=True)
print(json.dumps({"id": opening["id"], "type": "ok"}), flush=True)
for request in map(json.loads, sys.stdin):
    if request["f"] == "write":
        writes += not request["key"].startswith("whitewater-")
        misbehave(mistake if writes == 10 else request["key"])
    busy_until = time.process_time() + (0.01 if mistake == "is-slow" else 0)
    while time.process_time() < busy_until:
        pass
    try:
        answer = execute(request)
    except (OSError, http.client.HTTPException) as error:
        answer = {"type": "unknown", "error": repr(error)}
    print(json.dumps({**answer, "id": request["id"]}), flush=True)
