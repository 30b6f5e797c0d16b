"""One unary gRPC call, repeated by h2load.

h2load does not see trailers, so it takes an error of gRPC for a success. Therefore nghttp makes the same call before and after, and
`check` compares.
"""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from programs import TIMEOUT, Failed, Finished, run
from trials import FIRST_KEY, Load, Sample

# The headers that loadgen sends.
HEADERS = ["content-type: application/grpc", "te: trailers", f"grpc-timeout: {TIMEOUT * 10**6}u"]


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


def check(service: Service, load: Load, count: int, data: int, before: bytes, after: bytes) -> None:
    """Fails unless all `count` calls between these two answers have succeeded. Their answers had `data` bytes; an error has none."""
    if load.operation == "put":
        writes = service.position(after[5:]) - service.position(before[5:]) - 1
        if writes != count:
            raise Failed(f"the store has executed {writes} writes for {count} puts of h2load")
    elif len(before) < load.value_bytes or data != count * len(before):
        raise Failed(f"{count} reads of h2load returned {data} bytes, and a single one {len(before)}: some have failed, or found nothing")


def repeat(service: Service, load: Load, node: str, count: int, scratch: Path) -> Sample:
    """All calls are for one key."""
    key, body = str(FIRST_KEY).encode(), scratch / "request"
    body.write_bytes(framed(key, b"v" * load.value_bytes) if load.operation == "put" else framed(key))

    def send(*command: str) -> Finished:
        headers = [f"--header={header}" for header in HEADERS]
        return run([*command, f"--data={body}", *headers, f"http://{node}{service.paths[load.operation]}"])

    def once() -> bytes:
        """The answer, with its prefix."""
        answer = send("nghttp", f"--timeout={TIMEOUT}").output
        if not answer:
            said = send("nghttp", "--verbose", f"--timeout={TIMEOUT}").output.decode(errors="replace")
            raise Failed(f"{node} does not execute a {load.operation}: {', '.join(re.findall(r'grpc-(?:status|message): .*', said))}")
        return answer

    before = once()
    shape = [f"--clients={load.connections}", f"--max-concurrent-streams={load.depth}", f"--requests={count}"]
    finished = send("h2load", *shape, f"--connection-inactivity-timeout={TIMEOUT}")
    if int(finished.find(r"^requests: .* (\d+) succeeded")) != count:
        raise Failed(f"h2load: {finished.find(r'^(requests: .*)')}")
    check(service, load, count, int(finished.find(r"^traffic: .*\((\d+)\) data")), before, once())
    return Sample(finished.cpu, count, float(finished.find(r"^finished in .*?, ([\d.]+) req/s")))
