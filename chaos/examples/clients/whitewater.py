"""The loop of a client program for Whitewater, in Python 3.9 or later. Copy this file next to your client:

    from whitewater import Fail, Node, serve

    class Client:
        def __init__(self, node: Node) -> None: ...   # connects to this one node; an exception here is `fail`
        def read(self, key: str) -> str | None: ...   # None: the key is absent
        def write(self, key: str, value: str) -> None: ...
        # Only the methods that `operations` in the store file names:
        def cas(self, key: str, expected: str, value: str) -> bool: ...   # False: the key held something else
        def create(self, key: str, value: str) -> bool: ...               # False: the key was there
        def delete(self, key: str) -> None: ...
        def status(self) -> dict[str, object]: ...    # role ("leader" or "follower"), and perhaps term, index, digest
        def close(self) -> None: ...                  # optional

    serve(Client)

Raise `Fail` if an operation was certainly not executed and never will be. Any other exception makes its outcome unknown.
Give up after `node.timeout`, and never send a write twice. A client gets one operation at a time, and is replaced after errors.
Whatever is printed after this module was imported goes to standard error.
"""

import contextlib
import json
import os
import socket
import sys
import threading
import time
import traceback
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple, NoReturn

Message = dict[str, Any]

# A client whose operations fail is replaced at this age, in seconds: its connection may be broken.
_FAILING_AGE_MAX = 1.0
# Threads are only started when all others are busy; Whitewater limits the open requests.
_THREADS_MAX = 4096
# No store causes these exceptions, so they end the program.
_MISTAKES = (SystemExit, NameError, ImportError)

_answers = os.fdopen(os.dup(1), "w")
os.dup2(2, 1)
sys.stdout = sys.stderr
_printing = threading.Lock()


class Fail(Exception):
    """The operation was not executed, and never will be."""


class Node(NamedTuple):
    """The node that a client speaks to."""

    name: str
    address: str  # host:port, for clients
    host: str
    port: int
    ports: dict[str, str]  # the addresses of all its ports, by name
    nodes: dict[str, str]  # the addresses of all nodes for clients, by name
    settings: dict[str, str]
    timeout: float  # in seconds


def serve(connect: Callable[[Node], object]) -> None:
    """Answers requests until standard input ends."""
    opening = json.loads(sys.stdin.buffer.readline())
    if opening["protocol"] != 1:
        _quit(f"this whitewater.py speaks protocol 1, not {opening['protocol']}")
    nodes, timeout = opening["nodes"], opening["timeout_ms"] / 1000
    socket.setdefaulttimeout(timeout)
    pools = {}
    for name, address in nodes.items():
        host, _, port = address.rpartition(":")
        node = Node(name, address, host.strip("[]"), int(port), opening["ports"][name], nodes, opening["with"], timeout)
        pools[name] = _Pool(connect, node)
    _answer(opening, {"type": "ok", "concurrent": True})
    with ThreadPoolExecutor(_THREADS_MAX) as threads:
        for line in sys.stdin.buffer:
            request = json.loads(line)
            threads.submit(pools[request["node"]].handle, request)


class _Pool:
    """The idle clients of one node, each with the time at which it was made."""

    def __init__(self, connect: Callable[[Node], object], node: Node) -> None:
        self.connect, self.node = connect, node
        self.idle: list[tuple[object, float]] = []
        self.lock = threading.Lock()

    def handle(self, request: Message) -> None:
        with self.lock:
            held = self.idle.pop() if self.idle else None
        try:
            client, made = held or (self.connect(self.node), time.monotonic())
        except _MISTAKES:
            _quit(traceback.format_exc())
        except BaseException as error:
            # A probe asks whether the node responds, and `fail` would say that it does.
            kind = "unknown" if request.get("key") == "whitewater-probe" else "fail"
            _answer(request, {"type": kind, "error": f"cannot connect: {error!r}"})
            return
        try:
            answer = _execute(client, request)
        except Fail as error:
            answer = {"type": "fail", "error": str(error)}
        except _MISTAKES:
            _quit(traceback.format_exc())
        except BaseException as error:
            answer = {"type": "unknown", "error": f"{type(error).__name__}: {error}"}
        spent = []
        with self.lock:
            if answer["type"] == "unknown":
                # A late response must not be taken for the response to the next request. The idle connections may be broken too.
                spent, self.idle = [client, *(idle for idle, _ in self.idle)], []
            elif answer["type"] == "fail" and time.monotonic() - made > _FAILING_AGE_MAX:
                spent = [client]
            else:
                self.idle.append((client, made))
        _answer(request, answer)
        for one in spent:
            with contextlib.suppress(Exception):
                getattr(one, "close", lambda: None)()


def _execute(client: object, request: Message) -> Message:
    name = request["f"]
    operation = getattr(client, name, None) or _quit(f"the client has no method `{name}`, which `operations` names")
    result = operation(*(request[field] for field in ("key", "expected", "value") if field in request))
    if name == "read":
        return {"type": "ok", "value": result.decode() if isinstance(result, bytes) else result}
    if name == "status":
        return {**result, "type": "ok"} if isinstance(result, dict) else _quit(f"`status` returned {result!r}, not a dict")
    if name in ("cas", "create") and not isinstance(result, bool):
        _quit(f"`{name}` returned {result!r}, not True or False")
    return {"type": "mismatch" if name in ("cas", "create") and not result else "ok"}


def _answer(request: Message, answer: Message) -> None:
    try:
        line = json.dumps({**answer, "id": request["id"]})
    except (TypeError, ValueError) as error:
        _quit(f"the result of `{request['f']}` cannot be written as JSON: {error}")
    with _printing:
        print(line, file=_answers, flush=True)


def _quit(mistake: str) -> NoReturn:
    """Ends the program after a mistake of the client, which must not pass for an error of the store."""
    print(mistake, file=sys.stderr, flush=True)
    os._exit(1)
