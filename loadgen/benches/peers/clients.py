"""The CPU time of `loadgen` against that of other clients: on the same server, with the same connections, keys and requests."""

import csv
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import ClassVar

import h2load
from programs import VALUE_BYTES, Failed, Programs, Store, run, version
from stores import RAFT
from trials import Plan, Row

OPERATIONS = ("put", "get")

KEYS = 1000
BARE = ["--no-history", "--no-report"]

# Runs this many operations. Returns the CPU time of its process in seconds, and the operations per second.
Client = Callable[[int], tuple[float, float]]


@dataclass(frozen=True)
class Case:
    """What both clients do."""

    server: str
    operation: str
    connections: int
    depth: int
    # The options of `loadgen` for the target and its keys.
    records: Sequence[str]
    # Further options of `loadgen run`.
    options: Sequence[str] = ()


@dataclass(frozen=True)
class Cost:
    microseconds: float
    rate: float
    fixed_milliseconds: float


def cost(client: Client, few: int, many: int) -> Cost:
    """A run of few operations shows what the start and the end take."""
    (fixed, _), (cpu, rate) = client(few), client(many)
    return Cost((cpu - fixed) / (many - few) * 1e6, rate, fixed * 1e3)


class Peer:
    """A client that `loadgen` is compared with."""

    program: str

    def __init__(self, programs: Programs, plan: Plan) -> None:
        self.programs, self.plan = programs, plan
        self.name = f"{self.program} {version(self.program)}"
        self.fixed: dict[str, list[float]] = {"loadgen": [], self.name: []}
        version(programs.chaos)

    def loads(self) -> Iterator[Row]:
        raise NotImplementedError

    def rows(self) -> Iterator[Row]:
        yield from self.loads()
        yield Row("start and end of a run", "client's CPU, ms", "loadgen", self.fixed["loadgen"], self.name, self.fixed[self.name])

    def loadgen(self, case: Case, output: Sequence[str], operations: int) -> tuple[float, float]:
        load = [f"--connections={case.connections}", f"--clients={case.connections * case.depth}", f"--mix={case.operation}=1"]
        summary, cpu = self.programs.load([*case.records, *case.options, *load, *output, f"--operations={operations}"])
        if summary["outcomes"].get("not_found"):
            raise Failed(f"reads of {case.server} found nothing")
        return cpu, summary["load"]["ok_rate"]

    def compare(self, case: Case, peer: Client) -> Iterator[Row]:
        # Both clients read these values: the values that the peer writes have no checksum.
        run([self.programs.loadgen, "load", *case.records, f"--value-size={VALUE_BYTES}"])
        few = case.connections * case.depth
        # This warms the server up, too.
        many = few * 4
        for seconds in (self.plan.seconds / 8, self.plan.seconds):
            many = few * max(4, round(peer(many)[1] * seconds / few))
        sides: dict[str, Client] = {
            "loadgen": partial(self.loadgen, case, BARE),
            self.name: peer,
            "loadgen with history": partial(self.loadgen, case, []),
        }
        load = f"{case.server}, {case.operation}, {case.connections} × {case.depth}"
        measured = self.plan.in_turns(load, {name: partial(cost, client, few, many) for name, client in sides.items()})
        for side, fixed in self.fixed.items():
            fixed.extend(cost.fixed_milliseconds for cost in measured[side])
        cpu = {side: [cost.microseconds for cost in costs] for side, costs in measured.items()}
        for side in ("loadgen", "loadgen with history"):
            yield Row(load, "client's CPU, µs/op", side, cpu[side], self.name, cpu[self.name])
        ours, peers = ([cost.rate for cost in measured[side]] for side in ("loadgen", self.name))
        yield Row(load, "operations/s", "loadgen", ours, self.name, peers)


class H2load(Peer):
    program = "h2load"

    def __init__(self, programs: Programs, plan: Plan) -> None:
        super().__init__(programs, plan)
        self.stores = [(RAFT, h2load.RAFT), (programs.current_etcd(), h2load.ETCD)]

    def loads(self) -> Iterator[Row]:
        for store, service in self.stores:
            with self.programs.cluster(store, nodes=3) as endpoints:
                keys = ["--key-prefix=k", "--key-space=1"]
                leader = self.leader([f"--target={store.scheme}://{','.join(endpoints)}", *keys])
                for operation in OPERATIONS:
                    case = Case(store.name, operation, 2, 128, [f"--target={store.scheme}://{leader}", *keys])
                    call = h2load.Call(service, leader, operation, b"k0", self.programs.scratch)
                    yield from self.compare(case, partial(call.repeat, case.connections, case.depth))

    def leader(self, records: Sequence[str]) -> str:
        summary, _ = self.programs.load([*records, "--clients=1", "--mix=put=1", "--operations=20", "--timeout=10s", *BARE])
        return str(max(summary["endpoints"], key=lambda endpoint: endpoint["ok"])["endpoint"])


class RedisBenchmark(Peer):
    program = "redis-benchmark"

    def __init__(self, programs: Programs, plan: Plan) -> None:
        super().__init__(programs, plan)
        self.store = Store(f"Redis {version('redis-server')}", "redis", {})

    def loads(self) -> Iterator[Row]:
        with self.programs.cluster(self.store, nodes=1) as (node,):
            # The keys of redis-benchmark. It reads with GET, as loadgen does for serializable reads.
            records = [f"--target=redis://{node}", "--key-prefix=key:", "--key-size=16", f"--key-space={KEYS}"]
            for connections, depth in [(48, 1), (16, 16)]:
                for operation in OPERATIONS:
                    case = Case(self.store.name, operation, connections, depth, records, ["--reads=serializable"])
                    yield from self.compare(case, partial(self.repeat, node, case))

    def repeat(self, node: str, case: Case, operations: int) -> tuple[float, float]:
        """redis-benchmark exits with 1 at the first error."""
        host, port = node.split(":")
        load = ["-c", str(case.connections), "-P", str(case.depth), "-n", str(operations), "-r", str(KEYS), "-d", str(VALUE_BYTES)]
        finished = run([self.program, "-h", host, "-p", port, *load, "-t", {"put": "set", "get": "get"}[case.operation], "--csv"])
        (result,) = csv.DictReader(finished.output.decode().splitlines())
        # redis-benchmark measures whole milliseconds, and a short run may have none.
        return finished.cpu, min(float(result["rps"]), operations * 1e3)


class Pgbench(Peer):
    program = "pgbench"
    # The statements of `loadgen/stores/src/postgres/client/statement.rs`.
    STATEMENTS: ClassVar[dict[str, str]] = {
        "put": "INSERT INTO whitewater VALUES (:k, :v) ON CONFLICT (k) DO UPDATE SET v = excluded.v",
        "get": "SELECT (SELECT v FROM whitewater WHERE k = :k) WHERE current_setting('transaction_read_only') = 'off'",
    }
    # The keys of pgbench can only be numbers.
    FIRST_KEY = 10**15

    def __init__(self, programs: Programs, plan: Plan) -> None:
        super().__init__(programs, plan)
        self.store = Store(f"PostgreSQL {version('psql')}", "postgres", {})
        version("patroni")

    def loads(self) -> Iterator[Row]:
        with self.programs.cluster(self.store, nodes=1) as (node,):
            records = [f"--target=postgres://{node}", "--key-prefix=1", "--key-size=16", f"--key-space={KEYS}"]
            for operation in OPERATIONS:
                case = Case(self.store.name, operation, 16, 1, records)
                yield from self.compare(case, partial(self.repeat, node, case))

    def repeat(self, node: str, case: Case, operations: int) -> tuple[float, float]:
        script = self.programs.scratch / "pgbench.sql"
        script.write_text(f"\\set k random({self.FIRST_KEY}, {self.FIRST_KEY + KEYS - 1})\n{self.STATEMENTS[case.operation]}\n")
        load = [f"--client={case.connections}", f"--transactions={operations // case.connections}", f"--define=v={'v' * VALUE_BYTES}"]
        command = [self.program, "--no-vacuum", "--protocol=prepared", f"--file={script}", *load, f"postgres://postgres@{node}/postgres"]
        # By default, values would arrive in hexadecimal, at twice their size.
        finished = run(command, {"PGOPTIONS": "-c bytea_output=escape"})
        processed = int(finished.find(r"actually processed: (\d+)"))
        if processed != operations:
            raise Failed(f"pgbench has made {processed} of {operations} transactions")
        return finished.cpu, float(finished.find(r"^tps = ([\d.]+)"))
