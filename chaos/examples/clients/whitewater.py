"""The loop of a client program for Whitewater, in Python 3.14 or later. Copy this file next to your client:

    from whitewater import Fail, Node, serve

    class Client:
        def __init__(self, node: Node) -> None: ...   # connects to this one node; an exception here is `fail`
        def read(self, key: str) -> str | None: ...   # None: the key is absent
        def write(self, key: str, value: str) -> None: ...
        # Only the methods that `operations` in the store file names:
        def cas(self, key: str, expected: str, value: str) -> bool: ...   # False: the key held something else
        def create(self, key: str, value: str) -> bool: ...               # False: the key was there
        def delete(self, key: str) -> None: ...
        def txn(self, steps: list[Step]) -> None: ...   # runs and commits the steps, and sets `elements` of each read
        def status(self) -> dict[str, object]: ...    # role ("leader" or "follower"), and perhaps term, index, digest
        def close(self) -> None: ...                  # optional
        # Only with `locks` in the store file:
        def acquire(self, key: str, owner: str, ttl_ms: int) -> Acquisition: ...   # does not wait for the lock
        def release(self, key: str, owner: str) -> bool: ...                       # False: the owner did not hold it
        def renew(self, key: str, owner: str, ttl_ms: int) -> bool: ...            # the same; only with `renewals: true`

    serve(Client)

Raise `Fail` if an operation was certainly not executed and never will be, or `Disconnected` if the client also needs to be replaced.
Any other exception makes its outcome unknown.
Never send a write twice. The loop answers `unknown` if a call takes longer than `node.timeout`, but cannot end the call.
A client gets one operation at a time, and is replaced after any error but `Fail`. With `serve(Client, shared=True)`, each node has one
client for all operations at once: it must be thread-safe, and is replaced only after five timeouts with nothing but such errors.
Whatever is printed after this module was imported goes to standard error.
"""

from __future__ import annotations

import contextlib
import json
import os
import queue
import socket
import sys
import threading
import time
import traceback
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial
from typing import Any, NamedTuple, NoReturn

Message = dict[str, Any]

# The deadline of a request, in timeouts. It leaves a driver that keeps the timeout the time to report its own error.
_DEADLINE = 1.05
# For so many timeouts, a shared client may give only errors, or be opening, before another is opened.
_PATIENCE = 5
# The outcomes after which a connection may be broken. `disconnected` is answered as `fail`.
_BROKEN = ("unknown", "disconnected")
# Whitewater has no more open requests for one node.
_IDLE_MAX = 64
# With so many blocked calls, a silent node gets one request at a time.
_BLOCKED_MANY = 64
# With so many for one node, the program ends, since nothing else frees them.
_BLOCKED_MAX = 1024
# How long the program may go on after `serve`, in seconds: a thread of the driver must not keep it alive.
_EXIT_GRACE = 2.0
# No store causes these exceptions, so they end the program.
_MISTAKES = (SystemExit, NameError, ImportError)

_answers = os.fdopen(os.dup(1), "w")
os.dup2(2, 1)
sys.stdout = sys.stderr
_printing = threading.Lock()


class Fail(Exception):
    """The operation was not executed, and never will be."""


class Disconnected(Fail):
    """The operation was not sent, because the connection of this client is broken."""


class Acquisition(NamedTuple):
    """The result of `acquire`."""

    granted: bool
    token: int | None = None  # the fencing token of a grant, if the store has any
    holder: str | None = None  # the owner that holds a refused lock, if the store names it


@dataclass
class Step:
    """A step of a transaction: it appends `element` to the list of `key`, or reads that list if `element` is None."""

    key: str
    element: str | None
    elements: list[str] | None = None  # the result of a read; [] if the key is absent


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


def serve(connect: Callable[[Node], object], *, shared: bool = False) -> None:
    """Answers requests until standard input ends. With `shared`, each node has one client, which must be thread-safe."""
    opening = json.loads(sys.stdin.buffer.readline())
    if opening["protocol"] != 1:
        _quit(f"this whitewater.py speaks protocol 1, not {opening['protocol']}")
    nodes, timeout = opening["nodes"], opening["timeout_ms"] / 1000
    socket.setdefaulttimeout(timeout)
    pools: dict[str, _Pool] = {}
    for name, address in nodes.items():
        host, _, port = address.rpartition(":")
        node = Node(name, address, host.strip("[]"), int(port), opening["ports"][name], nodes, opening["with"], timeout)
        pools[name] = _Shared(connect, node) if shared else _Unshared(connect, node)
    _answer(opening, {"type": "ok", "concurrent": True})
    for line in sys.stdin.buffer:
        request = json.loads(line)
        pools[request["node"]].accept(request)
    while any(pool.calls for pool in pools.values()):
        time.sleep(0.01)
    end = threading.Timer(_EXIT_GRACE, os._exit, [0])
    end.daemon = True
    end.start()


class _Held:
    """A client, and what is known of its health."""

    def __init__(self, client: object) -> None:
        self.client = client
        self.is_suspect = False
        self.failing_since: float | None = None

    def close(self) -> None:
        with contextlib.suppress(Exception):
            getattr(self.client, "close", lambda: None)()


class _Call:
    """A request, and the client that it was handed to."""

    def __init__(self, request: Message, deadline: float) -> None:
        self.request, self.deadline = request, deadline
        self.held: _Held | None = None


class _Pool:
    """The requests, threads and clients of one node. The lock guards all of them, and is never held while the driver runs."""

    def __init__(self, connect: Callable[[Node], object], node: Node) -> None:
        self.connect, self.node = connect, node
        self.lock = threading.Lock()
        self.calls: set[_Call] = set()  # those without an answer
        self.is_silent = False  # no operation has returned since a deadline was missed
        self.threads = self.busy = 0
        self.jobs: queue.SimpleQueue[Callable[[], None]] = queue.SimpleQueue()
        self.deadlines: queue.SimpleQueue[_Call] = queue.SimpleQueue()
        _start_thread(self.keep_deadlines)

    def assign(self, call: _Call) -> None:
        """Finds a client for a request, and has it run."""
        raise NotImplementedError

    def judge(self, held: _Held, kind: str) -> None:
        """Learns from the answer to a request that this client had."""
        raise NotImplementedError

    def release(self, held: _Held, kind: str) -> None:
        """Takes a client back when its call has returned, however late."""

    def accept(self, request: Message) -> None:
        call = _Call(request, time.monotonic() + self.node.timeout * _DEADLINE)
        with self.lock:
            blocked = self.busy - len(self.calls)
            if blocked >= _BLOCKED_MAX:
                _quit(f"{blocked} calls for {self.node.name} have not returned; give the driver a timeout")
            self.calls.add(call)
            if blocked >= _BLOCKED_MANY and self.is_silent and len(self.calls) > 1:
                self.refuse(call, "not sent: too many earlier calls have not returned")
            else:
                self.deadlines.put(call)
                self.assign(call)

    def keep_deadlines(self) -> None:
        while True:
            call = self.deadlines.get()
            if call in self.calls:
                time.sleep(max(0, call.deadline - time.monotonic()))
            with self.lock:
                if call in self.calls:
                    self.is_silent = True
                    error = "the driver did not return in time" if call.held else "no client was open in time"
                    self.finish(call, {"type": "unknown", "error": error})

    def run(self, call: _Call, held: _Held) -> None:
        with self.lock:
            if time.monotonic() >= call.deadline:
                self.release(held, "unused")
                return
            call.held = held
        try:
            answer = _execute(held.client, call.request)
        except Fail as error:
            answer = {"type": "disconnected" if isinstance(error, Disconnected) else "fail", "error": str(error)}
        except _MISTAKES:
            raise
        except BaseException as error:  # noqa: BLE001
            answer = {"type": "unknown", "error": f"{type(error).__name__}: {error}"}
        with self.lock:
            self.is_silent = False
            self.finish(call, answer)
            self.release(held, answer["type"])

    def open(self) -> _Held | str:
        """A new client, or why there is none."""
        try:
            return _Held(self.connect(self.node))
        except _MISTAKES:
            raise
        except BaseException as error:  # noqa: BLE001
            return f"cannot connect: {error!r}"

    def refuse(self, call: _Call, why: str) -> None:
        """Answers a request that no client will get. To a probe, `fail` would say that the node responds."""
        self.finish(call, {"type": "unknown" if call.request.get("key") == "whitewater-probe" else "fail", "error": why})

    def finish(self, call: _Call, answer: Message) -> None:
        """Answers a request, unless it has its answer."""
        if call in self.calls:
            _answer(call.request, {**answer, "type": "fail"} if answer["type"] == "disconnected" else answer)
            if call.held:
                self.judge(call.held, answer["type"])
            self.calls.remove(call)

    def spawn(self, job: Callable[[], None]) -> None:
        """Runs a job at once. A ThreadPoolExecutor would wait for blocked calls at the exit."""
        self.busy += 1
        if self.busy > self.threads:
            self.threads += 1
            _start_thread(self.work)
        self.jobs.put(job)

    def work(self) -> None:
        while True:
            self.jobs.get()()
            with self.lock:
                self.busy -= 1


class _Unshared(_Pool):
    """A client for each call. One is suspect if it has been idle since an `unknown` of another."""

    def __init__(self, connect: Callable[[Node], object], node: Node) -> None:
        super().__init__(connect, node)
        self.idle: list[_Held] = []  # the suspects first

    def assign(self, call: _Call) -> None:
        if self.idle:
            self.spawn(partial(self.run, call, self.idle.pop(0 if self.idle[0].is_suspect else -1)))
        else:
            self.spawn(partial(self.open_for, call))

    def open_for(self, call: _Call) -> None:
        held = self.open()
        if isinstance(held, _Held):
            self.run(call, held)
        else:
            with self.lock:
                self.refuse(call, held)

    def judge(self, held: _Held, kind: str) -> None:
        if kind == "unknown":
            # One suspect stands for all: after a restart of the node, each would spoil an operation.
            while held.is_suspect and self.idle and self.idle[0].is_suspect:
                self.spawn(self.idle.pop(0).close)
            for idle in self.idle:
                idle.is_suspect = True

    def release(self, held: _Held, kind: str) -> None:
        # After an exception, a late response could be taken for that of the next request.
        if kind in _BROKEN or len(self.idle) >= _IDLE_MAX:
            self.spawn(held.close)
        else:
            held.is_suspect = False
            self.idle.append(held)


class _Shared(_Pool):
    """One client for all calls. It is suspect if it has long given only errors, and then serves until its successor is open."""

    current: _Held | None = None
    opening_since: float | None = None

    def assign(self, call: _Call) -> None:
        now = time.monotonic()
        is_opening = self.opening_since is not None and now - self.opening_since < self.node.timeout * _PATIENCE
        if (not self.current or self.current.is_suspect) and not is_opening:
            self.opening_since = now
            self.spawn(partial(self.renew, now))
        if self.current:
            self.spawn(partial(self.run, call, self.current))

    def renew(self, since: float) -> None:
        held = self.open()
        with self.lock:
            if self.opening_since == since:
                self.opening_since = None
            waiting = [] if self.current else list(self.calls)
            if isinstance(held, str):
                for call in waiting:
                    self.refuse(call, held)
                return
            spare: _Held | None = held
            if not self.current or self.current.is_suspect:
                spare, self.current = self.current, held
            for call in waiting:
                self.spawn(partial(self.run, call, held))
        if spare:
            time.sleep(self.node.timeout * _DEADLINE)  # until its requests have their answers
            spare.close()

    def judge(self, held: _Held, kind: str) -> None:
        now = time.monotonic()
        held.failing_since = (held.failing_since or now) if kind in _BROKEN else None
        held.is_suspect = now - (held.failing_since or now) >= self.node.timeout * _PATIENCE


def _start_thread(work: Callable[[], None]) -> None:
    def guarded() -> None:
        try:
            work()
        except BaseException:  # noqa: BLE001
            _quit(traceback.format_exc())

    threading.Thread(target=guarded, daemon=True).start()


def _execute(client: object, request: Message) -> Message:
    name = request["f"]
    operation = getattr(client, name, None) or _quit(f"the client has no method `{name}`, which the store file needs")
    if name == "txn":
        steps = [Step(key, element) for _, key, element in request["steps"]]
        operation(steps)
        if any(step.element is None and step.elements is None for step in steps):
            _quit("`txn` has not set `elements` of a read; set it to [] if the key is absent")
        done = [("r", step.key, step.elements) if step.element is None else ("append", step.key, step.element) for step in steps]
        return {"type": "ok", "steps": done}
    result = operation(*(request[field] for field in ("key", "expected", "value", "owner", "ttl_ms") if field in request))
    if name == "read":
        return {"type": "ok", "value": result.decode() if isinstance(result, bytes) else result}
    if name == "status":
        return {**result, "type": "ok"} if isinstance(result, dict) else _quit(f"`status` returned {result!r}, not a dict")
    if name == "acquire":
        if not isinstance(result, Acquisition):
            _quit(f"`acquire` returned {result!r}, not an Acquisition")
        return {"type": "ok", "token": result.token} if result.granted else {"type": "mismatch", "holder": result.holder}
    if name in ("cas", "create", "renew", "release") and not isinstance(result, bool):
        _quit(f"`{name}` returned {result!r}, not True or False")
    return {"type": "mismatch" if name in ("cas", "create", "renew", "release") and not result else "ok"}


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
