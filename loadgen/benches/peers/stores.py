"""The reference store against a current etcd, under the load of `loadgen`."""

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any

from programs import Programs, Store
from trials import Plan, Row

RAFT = Store("raft", "raft", {})
IN_FLIGHT = 256


@dataclass(frozen=True)
class Load:
    name: str
    operation: str
    options: tuple[str, ...] = ()
    # How many times as long as planned a trial is. With a million keys, it must be long enough for a snapshot.
    length: int = 1


def loads(many_keys: int) -> list[Load]:
    many = (f"--key-space={many_keys}",)
    return [
        Load("puts", "put"),
        Load("linearizable reads", "get"),
        Load(f"puts, {many_keys:,} keys", "put", many, 12),
        Load(f"linearizable reads, {many_keys:,} keys", "get", many),
        Load("puts of 64 KiB", "put", ("--value-size=64KiB", "--timeout=30s"), 3),
    ]


# The figures taken from the summary of a run with one kind of operation. One with too few operations has no p99.
MEASURES: dict[str, Callable[[Any, str], float]] = {
    "operations/s": lambda summary, _: summary["load"]["ok_rate"],
    "p99, ms": lambda summary, operation: (summary["load"]["operations"][operation]["service"]["p99"] or math.nan) / 1e6,
    "servers' CPU, µs/op": lambda summary, _: summary["cpu_us_per_ok"]["servers"] or math.nan,
}


class Stores:
    def __init__(self, programs: Programs, plan: Plan) -> None:
        self.programs, self.plan = programs, plan
        self.peer = programs.current_etcd()

    def rows(self) -> Iterator[Row]:
        for load in loads(self.plan.many_keys):
            name = f"{load.name}, {IN_FLIGHT} in flight"
            done = self.plan.in_turns(name, {store.name: partial(self.trial, store, load) for store in (RAFT, self.peer)})
            for measure, read in MEASURES.items():
                ours, peer = ((side, [read(summary, load.operation) for summary in trials]) for side, trials in done.items())
                yield Row(name, measure, *ours, *peer)

    def trial(self, store: Store, load: Load) -> Any:
        """On a new cluster, whose nodes reach each other directly."""
        milliseconds = round(self.plan.seconds * load.length * 1000)
        options = [f"--target={store.scheme}://", f"--clients={IN_FLIGHT}", f"--mix={load.operation}=1", "--preload", *load.options]
        times = [f"--warmup={milliseconds // 3}ms", f"--duration={milliseconds}ms"]
        return self.programs.load([*options, *times, "--no-history", "--no-report"], store.variables)[0]
