"""A small Raft store for the tests of store files. It is linearizable and durable, unless `--bugs` says otherwise.

Clients speak HTTP:

    GET /kv/KEY                 200 with the value, or 404
    PUT /kv/KEY                 200; the body is the value
    DELETE /kv/KEY              200
    POST /cas/KEY               200, or 409 with the value found; the body is {"expected": "a" or null, "value": "b"}
    GET /status                 {"role": "leader", "term": 3, "index": 17, "digest": "…"}
    GET /leader                 the name of the leader, or 404

Operators too:

    POST /transfer/NAME         the leader tells that node to campaign
    POST /snapshot              writes the values to a file, from which the next start continues
    GET /members                the committed members, separated by blanks
    POST /remove/NAME, POST /add/NAME

503 means that a request was not applied, and 504 that its outcome is unknown. The header X-Index has the index of an operation.
Nodes send each other JSON lines on a second port.
"""

import argparse
import asyncio
import contextlib
import json
import os
import random
import time
import zlib
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import unquote

BUGS = {
    "none": "a correct store",
    "early-ack": "a leader acknowledges a PUT before it has replicated it",
    "local-reads": "every node answers reads from its own state",
    "forgets": "nothing is kept over a restart",
    "diverges": "n2 applies other values than the others",
    "blind-cas": "a swap ignores what it expects",
    "lying-error": "a leader that steps down says 503 to the writes that are in flight",
    "lying-often": "every fifth PUT is applied, and answered with 503",
    "skips": "n2 applies no change to the keys of a load",
    "hides": "after a restart, the older keys of a load are answered with 404 until the load is over",
    "mute": "n2 answers no read after a restart",
    "closed": "n2 closes the connections of its clients after a restart under load, and never campaigns",
    "aborts": "n1 aborts soon after each of its first two restarts",
    "errors-200": "errors have the status 200",
    "newline": "values end with a newline",
    "all-lead": "every node calls itself the leader",
    "undeclared-port": "nodes reach each other at another port than the given one",
    "daemon": "the process forks away, and the one that was started exits",
}
HEARTBEAT = 0.05
# Operations that arrive within this time share a sync and a message.
BATCH = 0.004
ENTRIES_MAX = 200
BUFFER_MAX = 4_000_000

Message = dict[str, Any]
Address = tuple[str, int]


class Response(NamedTuple):
    status: int
    body: str = ""
    at: int = 0


NOT_APPLIED = Response(503, "error: not applied")
UNKNOWN = Response(504, "error: outcome unknown")


def seal(record: Any) -> bytes:
    """A line with its checksum."""
    text = json.dumps(record).encode()
    return b"%08x %s\n" % (zlib.crc32(text), text)


def unseal(line: bytes) -> Any:
    text = line[9:-1]
    if line != b"%08x %s\n" % (zlib.crc32(text), text):
        raise SystemExit("a record has a wrong checksum")
    return json.loads(text)


class Peer:
    """The connection to another node. Messages that cannot be sent are dropped."""

    def __init__(self, address: Address) -> None:
        self.address = address
        self.writer: asyncio.StreamWriter | None = None
        self.next = 1
        self.matched = 0
        self.round = 0
        self.heard = 0.0

    async def connect(self) -> None:
        while True:
            with contextlib.suppress(OSError, asyncio.TimeoutError):
                reader, self.writer = await asyncio.wait_for(asyncio.open_connection(*self.address), 1)
                await reader.read()
            if self.writer:
                self.writer.transport.abort()
                self.writer = None
            await asyncio.sleep(HEARTBEAT)

    def send(self, message: Message) -> None:
        if self.writer and not self.writer.is_closing() and self.writer.transport.get_write_buffer_size() < BUFFER_MAX:
            self.writer.write(json.dumps(message).encode() + b"\n")


class Node:
    """Raft. Nothing leaves a node before all that it rests on is synced: see `flush`."""

    def __init__(self, name: str, peers: dict[str, Peer], data: Path, bugs: set[str], election: float) -> None:
        self.name, self.others, self.bugs, self.election = name, peers, bugs, election
        # The members from each index on. A change takes effect as soon as it is in the log.
        self.changes = [(0, sorted([name, *peers]))]
        self.successor: str | None = None
        self.snapshot = data / "snapshot"
        self.term, self.role, self.commit, self.round, self.puts = 0, "follower", 0, 0, 0
        self.vote: str | None = None
        self.leader: str | None = None
        self.votes: set[str] = set()
        # Each entry is its term and its operation. The first one is at index 1.
        self.log: list[list[Any]] = [[0, None]]
        self.values: dict[str, str] = {}
        self.unsynced: list[Any] = []
        self.outbox: list[tuple[str, Message]] = []
        self.writes: dict[int, asyncio.Future[Response]] = {}
        self.reads: list[tuple[int, int, str, asyncio.Future[Response]]] = []
        self.is_flush_due = False
        self.deadline = 0.0
        self.wait_for_leader()
        data.mkdir(parents=True, exist_ok=True)
        self.starts = len(list(data.glob("start-*"))) + 1
        (data / f"start-{self.starts}").touch()
        if "aborts" in bugs and name == "n1" and self.starts in (2, 3):
            asyncio.get_running_loop().call_later(1.5, os._exit, 1)
        self.journal = (data / "journal").open("w+b" if "forgets" in bugs else "a+b")
        for directory in (data, data.parent):
            os.fsync(os.open(directory, os.O_RDONLY))
        self.recover()
        self.hidden = {entry[1][1] for entry in self.log if entry[1] and "hides" in bugs}

    def recover(self) -> None:
        self.journal.seek(0)
        whole = 0
        for line in self.journal:
            if not line.endswith(b"\n") or b"\0" in line:
                break
            kind, number, rest = unseal(line)
            if kind == "vote":
                self.term, self.vote = number, rest
            else:
                self.place_entry(number, rest)
            whole += len(line)
        self.journal.seek(whole)
        self.journal.truncate()
        os.fsync(self.journal.fileno())
        if self.snapshot.exists():
            self.commit, self.values = unseal(self.snapshot.read_bytes())

    def take_snapshot(self) -> None:
        self.flush()
        with self.snapshot.with_suffix(".new").open("wb") as new:
            new.write(seal([self.commit, self.values]))
            new.flush()
            os.fsync(new.fileno())
        os.rename(new.name, self.snapshot)

    @property
    def members(self) -> list[str]:
        return self.changes[-1][1]

    @property
    def peers(self) -> dict[str, Peer]:
        return {name: peer for name, peer in self.others.items() if name in self.members}

    def has_majority(self, others: int) -> bool:
        return 2 * (others + (self.name in self.members)) > len(self.members)

    def wait_for_leader(self) -> None:
        self.deadline = time.monotonic() + self.election * random.uniform(1, 2)

    def set_vote(self, term: int, vote: str | None) -> None:
        self.term, self.vote = term, vote
        self.unsynced.append(["vote", term, vote])

    def place_entry(self, index: int, entry: list[Any]) -> None:
        self.log[index:] = [entry]
        while self.changes[-1][0] >= index:
            self.changes.pop()
        if entry[1] and entry[1][0] == "members":
            self.changes.append((index, entry[1][2]))

    def put_entry(self, index: int, entry: list[Any]) -> None:
        self.place_entry(index, entry)
        self.unsynced.append(["entry", index, entry])

    def send(self, to: str, kind: str, **fields: Any) -> None:
        self.outbox.append((to, {"kind": kind, "from": self.name, "term": self.term, **fields}))

    def flush_soon(self) -> None:
        if not self.is_flush_due:
            self.is_flush_due = True
            asyncio.get_running_loop().call_later(BATCH, self.flush)

    def flush(self) -> None:
        self.is_flush_due = False
        if self.unsynced:
            self.journal.write(b"".join(map(seal, self.unsynced)))
            self.journal.flush()
            os.fdatasync(self.journal.fileno())
            self.unsynced.clear()
        if self.role == "leader":
            self.round += 1
            for name, peer in self.peers.items():
                entries = self.log[peer.next : peer.next + ENTRIES_MAX]
                after = [peer.next - 1, self.log[peer.next - 1][0]]
                self.send(name, "append", after=after, entries=entries, commit=self.commit, round=self.round)
                peer.next += len(entries)
            self.advance()
            if self.successor:
                self.send(self.successor, "campaign")
        self.successor = None
        for name, message in self.outbox:
            self.others[name].send(message)
        self.outbox.clear()

    def tick(self) -> None:
        now = time.monotonic()
        if self.role == "leader":
            is_removed = self.name not in self.members and self.changes[-1][0] <= self.commit
            if is_removed or not self.has_majority(sum(now - peer.heard < 2 * self.election for peer in self.peers.values())):
                self.step_down()
        elif now > self.deadline and self.name in self.members:
            self.set_vote(self.term + 1, self.name)
            self.role, self.leader, self.votes = "candidate", None, set()
            self.wait_for_leader()
            for name in self.peers:
                self.send(name, "ask", last=[self.log[-1][0], len(self.log)])
            self.count_votes()
        self.flush()

    def count_votes(self) -> None:
        if self.has_majority(len(self.votes)):
            print(f"{self.name} leads term {self.term}", flush=True)
            self.role, self.leader = "leader", self.name
            for peer in self.peers.values():
                peer.next, peer.matched, peer.round, peer.heard = len(self.log), 0, 0, time.monotonic()
            self.put_entry(len(self.log), [self.term, None])
            self.flush_soon()

    def step_down(self) -> None:
        if self.role == "leader":
            self.wait_for_leader()
        self.role, self.leader = "follower", None
        for write in self.writes.values():
            write.set_result(NOT_APPLIED if "lying-error" in self.bugs else UNKNOWN)
        for *_, read in self.reads:
            read.set_result(NOT_APPLIED)
        self.writes, self.reads = {}, []

    def receive(self, message: Message) -> None:
        sender, kind = message["from"], message["kind"]
        # A removed node may not know it, and campaign for ever.
        if sender not in self.members and kind != "append":
            return
        if message["term"] > self.term:
            self.set_vote(message["term"], None)
            self.step_down()
        if message["term"] < self.term:
            if kind == "append":
                self.send(sender, "outdated")
        elif kind == "ask":
            if self.vote in (None, sender) and message["last"] >= [self.log[-1][0], len(self.log)]:
                self.set_vote(self.term, sender)
                self.wait_for_leader()
                self.send(sender, "vote")
        elif kind == "vote" and self.role == "candidate":
            self.votes.add(sender)
            self.count_votes()
        elif kind == "append":
            self.append(sender, message)
        elif kind == "campaign":
            self.deadline = 0.0
            self.tick()
        elif kind == "appended" and self.role == "leader":
            peer = self.peers[sender]
            peer.heard, peer.round = time.monotonic(), max(peer.round, message["round"])
            if message["fits"]:
                peer.matched = max(peer.matched, message["index"])
            else:
                peer.next = min(message["index"] + 1, len(self.log))
            self.advance()
        if self.outbox:
            self.flush_soon()

    def append(self, leader: str, message: Message) -> None:
        self.role, self.leader = "follower", leader
        self.wait_for_leader()
        index, term = message["after"]
        fits = index < len(self.log) and self.log[index][0] == term
        if fits:
            for entry in message["entries"]:
                index += 1
                if index >= len(self.log) or self.log[index][0] != entry[0]:
                    self.put_entry(index, entry)
            self.apply(min(message["commit"], index))
        else:
            index = len(self.log) - 1 if index >= len(self.log) else self.commit
        self.send(leader, "appended", fits=fits, index=index, round=message["round"])

    def advance(self) -> None:
        """Commits what a majority has, and answers the reads for which a majority has confirmed this leader."""
        peers = self.peers.values()
        # Other nodes only have what this one has synced.
        for index in sorted((peer.matched for peer in peers), reverse=True) or [len(self.log) - 1]:
            if self.log[index][0] == self.term and self.has_majority(sum(peer.matched >= index for peer in peers)):
                self.apply(index)
        while self.reads:
            index, before, key, read = self.reads[0]
            if index > self.commit or not self.has_majority(sum(peer.round > before for peer in peers)):
                break
            read.set_result(self.value_of(key))
            del self.reads[0]

    def apply(self, until: int) -> None:
        while self.commit < until:
            self.commit += 1
            response = self.execute(self.log[self.commit][1] or ["nothing", "", None, None])
            if write := self.writes.pop(self.commit, None):
                write.set_result(response)

    def execute(self, operation: list[Any]) -> Response:
        kind, key, expected, value = operation
        if key == "whitewater-probe" and not value.startswith("probe-"):
            self.hidden.clear()
        if kind == "cas" and self.values.get(key) != expected and "blind-cas" not in self.bugs:
            return Response(409, self.values.get(key, ""), self.commit)
        if "skips" in self.bugs and self.name == "n2" and not key.startswith("whitewater-"):
            return Response(200, "", self.commit)
        if value is None:
            self.values.pop(key, None)
        else:
            self.values[key] = value[::-1] if "diverges" in self.bugs and self.name == "n2" else value
        return Response(200, "", self.commit)

    def value_of(self, key: str) -> Response:
        if key not in self.values or key in self.hidden:
            return Response(404, "", self.commit)
        return Response(200, self.values[key] + "\n" * ("newline" in self.bugs), self.commit)

    async def operate(self, act: str, name: str) -> Response:
        if act == "snapshot":
            self.take_snapshot()
            return Response(200)
        if self.role != "leader" or name not in [self.name, *self.others]:
            return NOT_APPLIED
        self.flush_soon()
        if act == "transfer":
            self.successor = name if name in self.peers else None
            return Response(200)
        # One change at a time, and only after an entry of this term is committed.
        if self.changes[-1][0] > self.commit or self.log[self.commit][0] != self.term or self.members == [name]:
            return NOT_APPLIED
        if act == "add" and name not in self.members:
            peer = self.others[name]
            peer.next, peer.matched, peer.round, peer.heard = 1, 0, 0, time.monotonic()
        members = sorted({*self.members, name} if act == "add" else {*self.members} - {name})
        done: asyncio.Future[Response] = asyncio.get_running_loop().create_future()
        self.writes[len(self.log)] = done
        self.put_entry(len(self.log), [self.term, ["members", "", members, None]])
        return await done

    async def respond(self, method: str, path: str, body: str) -> Response:
        place, _, key = unquote(path).removeprefix("/").partition("/")
        if place == "status":
            digest = f"{zlib.crc32(json.dumps(self.values, sort_keys=True).encode()):08x}"
            role = "leader" if "all-lead" in self.bugs else self.role
            return Response(200, json.dumps({"role": role, "term": self.term, "index": self.commit, "digest": digest}))
        if place == "leader":
            return Response(200, self.leader) if self.leader else Response(404)
        if place == "members":
            return Response(200, " ".join([members for index, members in self.changes if index <= self.commit][-1]))
        if method == "POST" and place in ("transfer", "snapshot", "remove", "add"):
            return await self.operate(place, key)
        if (method, place) not in [("GET", "kv"), ("PUT", "kv"), ("DELETE", "kv"), ("POST", "cas")] or not key:
            return Response(400, "error: no such request")
        if method == "GET" and "mute" in self.bugs and self.name == "n2" and self.starts > 1:
            return NOT_APPLIED
        if method == "GET" and "local-reads" in self.bugs:
            return self.value_of(key)
        if self.role != "leader":
            return Response(503, "error: not applied, since this node does not lead")
        done: asyncio.Future[Response] = asyncio.get_running_loop().create_future()
        self.flush_soon()
        if method == "GET":
            self.reads.append((len(self.log) - 1, self.round, key, done))
            return await done
        if method == "POST":
            swap = json.loads(body)
            operation = ["cas", key, swap["expected"], swap["value"]]
        else:
            operation = ["put", key, None, body if method == "PUT" else None]
        self.writes[len(self.log)] = done
        self.put_entry(len(self.log), [self.term, operation])
        if method == "PUT" and "early-ack" in self.bugs:
            return Response(200, "", len(self.log) - 1)
        response = await done
        self.puts += method == "PUT"
        lies = "lying-often" in self.bugs
        return NOT_APPLIED if method == "PUT" and lies and self.puts % 5 == 0 else response

    async def serve_client(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, EOFError, ValueError, KeyError):
            while True:
                first, *lines = (await reader.readuntil(b"\r\n\r\n")).decode().strip().split("\r\n")
                method, path, _ = first.split(" ")
                headers = {name: value.strip() for name, _, value in (line.lower().partition(":") for line in lines)}
                body = await reader.readexactly(int(headers.get("content-length", 0)))
                status, text, index = await self.respond(method, path, body.decode())
                if status >= 500 and "errors-200" in self.bugs:
                    status = 200
                head = f"HTTP/1.1 {status} Status\r\nContent-Length: {len(text.encode())}\r\nX-Index: {index}\r\n\r\n"
                writer.write((head + text).encode())
                if headers.get("connection") == "close":
                    return

    async def serve_peer(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, ValueError, KeyError, TypeError):
            while line := await reader.readline():
                self.receive(json.loads(line))


def address(text: str) -> Address:
    host, _, port = text.rpartition(":")
    return host, int(port)


async def run(options: argparse.Namespace, bugs: set[str]) -> None:
    def for_peers(text: str) -> Address:
        host, port = address(text)
        return (host, 20_000 + (port + 5_000) % 10_000) if "undeclared-port" in bugs else (host, port)

    named = (other.partition("=") for other in options.others.split(",") if other)
    peers = {name: Peer(for_peers(text)) for name, _, text in named}
    node = Node(options.id, peers, options.data, bugs, options.election)
    for host, port in {address(options.peer), for_peers(options.peer)}:
        await asyncio.start_server(node.serve_peer, host, port, limit=2**28)
    # The measurement of the failover time restarts nodes too, and would leave n2 closed before the run has begun.
    had_load = any(entry[1] and not entry[1][1].startswith("whitewater-") for entry in node.log)
    is_closed = "closed" in bugs and node.name == "n2" and had_load
    await asyncio.start_server((lambda _, writer: writer.close()) if is_closed else node.serve_client, *address(options.api))
    print(f"{node.name} listens", flush=True)
    connections = [asyncio.create_task(peer.connect()) for peer in peers.values()]
    while not any(connection.done() for connection in connections):
        await asyncio.sleep(HEARTBEAT)
        if not is_closed:
            node.tick()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--version", action="version", version="tiny 1.2.3")
    parser.add_argument("--id", required=True)
    parser.add_argument("--api", required=True, help="HOST:PORT for clients")
    parser.add_argument("--peer", required=True, help="HOST:PORT for the other nodes")
    parser.add_argument("--others", default="", help="n2=HOST:PORT,n3=HOST:PORT")
    parser.add_argument("--data", required=True, type=Path)
    parser.add_argument("--election", default=0.3, type=float, help="the shortest election timeout, in seconds")
    parser.add_argument("--bugs", default="none", help="joined by _:\n" + "\n".join(f"{name}: {what}" for name, what in BUGS.items()))
    options = parser.parse_args()
    bugs = set(options.bugs.split("_"))
    if unknown := bugs - BUGS.keys():
        parser.error(f"no such bug: {', '.join(unknown)}")
    if "daemon" in bugs:
        if os.fork():
            return
        os.setsid()
    asyncio.run(run(options, bugs))


if __name__ == "__main__":
    main()
