"""The CPU time of `loadgen` on each way into a store, against that of the usual tool, on the same server and with the same connections."""

import json
import math
import statistics
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path

import h2load
import tools
from programs import SERVERS, Programs, named, run
from servers import Servers, servers
from trials import CASES, Load, Sample, compared, in_turns, row

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
HTTP = {
    "write": {"request": "PUT /{key}", "body": "{value}", "answers": [{"status": [201, 204], "is": "ok"}]},
    "read": {"request": "GET /{key}", "answers": [{"status": 200, "is": "ok"}, {"status": 404, "is": "absent"}]},
    "delete": {"request": "DELETE /{key}", "answers": [{"status": 204, "is": "ok"}, {"status": 404, "is": "absent"}]},
}
PROGRAM = ["taskset", "--cpu-list", str(SERVERS[0]), sys.executable, str(HERE / "memory.py")]


@dataclass(frozen=True)
class Way:
    start: Callable[[Servers], list[str]]
    # What precedes the addresses in the URL, or the `client` of a store file.
    target: str | Mapping[str, object]
    connections: int
    # A depth of 1 is that of a protocol or a tool without pipelining, and no option changes it.
    depth: int = 1
    peer: tuple[str, Callable[[Load, str, int, Path], Sample]] | None = None
    # Those that are measured unless others are asked for.
    cases: Sequence[str] = tuple(CASES)
    key_prefix: str = "1"
    # Further options of `loadgen run` for reads. With `--preload`, the keys are written in each run and not before.
    reading: Sequence[str] = ()


FEW_CASES = ("put", "get", "large")
RAFT_H2LOAD = ("h2load", partial(h2load.repeat, h2load.RAFT))
# These are the keys of redis-benchmark. It reads with GET, as `loadgen` does for serializable reads.
REDIS = Way(Servers.redis, "redis://", 48, 1, ("redis-benchmark", tools.redis_benchmark), key_prefix="key:",
            reading=["--reads=serializable"])
WAYS = {
    "raft": Way(Servers.raft, "raft://", 2, 128, RAFT_H2LOAD),
    "etcd": Way(Servers.etcd, "etcd://", 2, 128, ("h2load", partial(h2load.repeat, h2load.ETCD)), FEW_CASES),
    "redis": REDIS,
    "redis-pipelined": replace(REDIS, connections=16, depth=16),
    "postgres": Way(Servers.postgres, "postgres://", 16, 1, ("pgbench", tools.pgbench)),
    "galera": Way(Servers.galera, "galera://", 16, 1, ("mariadb-slap", tools.mariadb_slap), FEW_CASES),
    "nats": Way(Servers.nats, "nats://", 2, 32, cases=FEW_CASES),
    "zookeeper": Way(Servers.zookeeper, "zookeeper://", 2, 32, cases=FEW_CASES),
    "http": Way(Servers.nginx, {"http": HTTP}, 48, 1, ("wrk", tools.wrk)),
    "grpc": Way(Servers.raft, f"{ROOT}/chaos/examples/grpc/raft-grpc.yaml@", 2, 128, RAFT_H2LOAD),
    # The program is its own store. The server only gives its node an address.
    "program": Way(Servers.nginx, {"command": PROGRAM, "operations": ["read", "write", "delete"]}, 1, 64, reading=["--preload"]),
}


class Clients:
    """`loadgen` and its peer, at the leader of running servers."""

    def __init__(self, name: str, programs: Programs, running: Servers, base: Load, trials: int) -> None:
        self.name, self.way, self.programs, self.base, self.trials = name, WAYS[name], programs, base, trials
        self.peer = named(self.way.peer[0]) if self.way.peer else None
        self.target = self.way.target if isinstance(self.way.target, str) else self.store_file(self.way.target)
        nodes = self.way.start(running)
        self.node = ",".join(nodes)
        # This warms the servers up, too.
        warm_up = [*self.records(base), *base.options(), f"--duration={base.seconds / 2:.3f}s"]
        summary, _ = running.eventually(lambda: programs.loadgen(warm_up))
        self.node = max(summary["endpoints"], key=lambda endpoint: endpoint["ok"])["endpoint"] if len(nodes) > 1 else nodes[0]
        self.closed_rate: float | None = None
        self.count = base.connections
        self.idle = in_turns(trials, self.sides(base, f"--operations={base.connections}", base.connections))
        milliseconds = {side: [sample.cpu * 1e3 for sample in samples] for side, samples in self.idle.items()}
        row(name, "start and end of a run", "client's CPU, ms", *compared(milliseconds))

    def store_file(self, client: Mapping[str, object]) -> str:
        file = self.programs.scratch / "store.yaml"
        file.write_text(json.dumps({"name": self.name, "ports": ["api"], "node": {"command": ["false", "{api}"]}, "client": client}))
        return f"{file}@"

    def records(self, load: Load) -> list[str]:
        return [f"--target={self.target}{self.node}", f"--key-prefix={self.way.key_prefix}", "--key-size=16", *load.records()]

    def loadgen(self, load: Load, length: str) -> Sample:
        rate = load.share and self.closed_rate and load.share * self.closed_rate
        reading = self.way.reading if load.operation == "get" else ()
        summary, cpu = self.programs.loadgen([*self.records(load), *load.options(rate), *reading, length])
        result, delay = summary["load"], summary["lag"] and summary["lag"]["pacer"].get("p99")
        # The peer then makes as many operations, and equally many on each connection.
        self.count = max(result["counts"]["ok"] // load.connections, load.depth, 2) * load.connections
        milliseconds = math.nan if delay is None else delay / 1e6
        return Sample(cpu, result["counts"]["ok"], result["ok_rate"] or math.nan, result["verdict"]["is"], milliseconds)

    def sides(self, load: Load, length: str, count: int | None = None) -> dict[str, Callable[[], Sample]]:
        sides: dict[str, Callable[[], Sample]] = {"loadgen": partial(self.loadgen, load, length)}
        if self.way.peer and self.peer and not load.share:
            repeat = self.way.peer[1]
            sides[self.peer] = lambda: repeat(load, self.node, count or self.count, self.programs.scratch)
        return sides

    def measure(self, load: Load) -> None:
        length = f"--duration={load.seconds:.3f}s"
        if load.operation == "get" and "--preload" not in self.way.reading:
            # The values that a peer has written have no checksum.
            run([self.programs.path("loadgen"), "load", "--timeout=30s", *self.records(load)])
        if load.share and not self.closed_rate:
            self.closed_rate = self.loadgen(self.base, length).rate
        done = in_turns(self.trials, self.sides(load, length))
        ours = done["loadgen"]
        if load == self.base:
            self.closed_rate = statistics.median(sample.rate for sample in ours)
        cpu = {side: [sample.microseconds(self.idle[side]) for sample in samples] for side, samples in done.items()}
        row(self.name, load, "client's CPU, µs/op", *compared(cpu))
        row(self.name, load, "operations/s", *compared({side: [sample.rate for sample in samples] for side, samples in done.items()}))
        if load.share:
            row(self.name, load, "start delay, p99, ms", *compared({"loadgen": [sample.delay for sample in ours]}))
            row(self.name, load, "verdicts", ", ".join(sample.verdict for sample in ours))


@contextmanager
def clients(name: str, programs: Programs, base: Load, trials: int) -> Iterator[Callable[[Load], None]]:
    with servers(programs) as running:
        yield Clients(name, programs, running, base, trials).measure
