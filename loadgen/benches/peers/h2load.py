"""One unary gRPC call, repeated by h2load.

h2load does not see trailers, so it takes an error of gRPC for a success. Therefore nghttp makes the same call before and after, and
`check` compares.
"""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from programs import VALUE_BYTES, Failed, Finished, run

# The headers that loadgen sends.
HEADERS = ["content-type: application/grpc", "te: trailers", "grpc-timeout: 2000000u"]
# A connection on which nothing happens for this many seconds is given up.
TIMEOUT = 30


def varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def framed(*fields: bytes) -> bytes:
    """A gRPC message with these as its fields 1, 2, …"""
    body = b"".join(varint(number << 3 | 2) + varint(len(field)) + field for number, field in enumerate(fields, 1))
    return b"\0" + len(body).to_bytes(4, "big") + body


def parse(body: bytes) -> dict[int, Any]:
    """The fields of a protobuf message of varints and bytes, by their numbers."""
    rest = iter(body)

    def number() -> int:
        byte = next(rest, 0)
        return byte if byte < 0x80 else byte & 0x7F | number() << 7

    fields: dict[int, Any] = {}
    while tag := number():
        fields[tag >> 3] = bytes(next(rest) for _ in range(number())) if tag & 7 else number()
    return fields


@dataclass(frozen=True)
class Service:
    paths: Mapping[str, str]
    # The Raft index or the revision in the answer to a put.
    position: Callable[[bytes], int]


RAFT = Service({"put": "/raft.KeyValueService/Put", "get": "/raft.KeyValueService/Get"}, lambda answer: parse(answer)[2])
ETCD = Service({"put": "/etcdserverpb.KV/Put", "get": "/etcdserverpb.KV/Range"}, lambda answer: parse(parse(answer)[1])[3])


def check(service: Service, operation: str, count: int, data: int, before: bytes, after: bytes) -> None:
    """Fails unless all `count` calls between these two answers have succeeded. Their answers had `data` bytes; an error has none."""
    if operation == "put":
        writes = service.position(after[5:]) - service.position(before[5:]) - 1
        if writes != count:
            raise Failed(f"the store has executed {writes} writes for {count} puts of h2load")
    elif len(before) < VALUE_BYTES or data != count * len(before):
        raise Failed(f"{count} reads of h2load returned {data} bytes, and a single one {len(before)}: some have failed, or found nothing")


@dataclass(frozen=True)
class Call:
    service: Service
    node: str
    operation: str
    key: bytes
    scratch: Path

    def send(self, *command: str) -> Finished:
        body = self.scratch / "request"
        body.write_bytes(framed(self.key, b"v" * VALUE_BYTES) if self.operation == "put" else framed(self.key))
        headers = [f"--header={header}" for header in HEADERS]
        return run([*command, f"--data={body}", *headers, f"http://{self.node}{self.service.paths[self.operation]}"])

    def once(self) -> bytes:
        """The answer, with its prefix."""
        answer = self.send("nghttp", f"--timeout={TIMEOUT}").output
        if not answer:
            said = self.send("nghttp", "--verbose", f"--timeout={TIMEOUT}").output.decode(errors="replace")
            raise Failed(f"{self.node} does not execute a {self.operation}: {', '.join(re.findall(r'grpc-(?:status|message): .*', said))}")
        return answer

    def repeat(self, connections: int, depth: int, count: int) -> tuple[float, float]:
        """The CPU time of h2load in seconds, and the calls per second."""
        before = self.once()
        load = [f"--clients={connections}", f"--max-concurrent-streams={depth}", f"--requests={count}"]
        finished = self.send("h2load", *load, f"--connection-inactivity-timeout={TIMEOUT}")
        if int(finished.find(r"^requests: .* (\d+) succeeded")) != count:
            raise Failed(f"h2load: {finished.find(r'^(requests: .*)')}")
        check(self.service, self.operation, count, int(finished.find(r"^traffic: .*\((\d+)\) data")), before, self.once())
        return finished.cpu, float(finished.find(r"^finished in .*?, ([\d.]+) req/s"))
