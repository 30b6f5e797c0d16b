"""The reference store against a current etcd, under the load of `loadgen`."""

from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from programs import Programs, Store
from trials import Plan, Row

RAFT = Store("raft", "raft", {})
OPERATIONS = {"put": "puts", "get": "linearizable reads"}
IN_FLIGHT = 256

# The figures taken from the summary of a run with one kind of operation.
MEASURES: dict[str, Callable[[Any, str], float]] = {
    "operations/s": lambda summary, _: summary["load"]["ok_rate"],
    "p99, ms": lambda summary, operation: summary["load"]["operations"][operation]["service"]["p99"] / 1e6,
    "servers' CPU, µs/op": lambda summary, _: summary["cpu_us_per_ok"]["servers"],
}


class Stores:
    def __init__(self, programs: Programs, plan: Plan) -> None:
        self.programs, self.plan = programs, plan
        self.peer = programs.current_etcd()

    def rows(self) -> Iterator[Row]:
        for operation, name in OPERATIONS.items():
            load = f"{name}, {IN_FLIGHT} in flight"
            done = self.plan.in_turns(load, {store.name: partial(self.trial, store, operation) for store in (RAFT, self.peer)})
            for measure, read in MEASURES.items():
                ours, peer = ((side, [read(summary, operation) for summary in trials]) for side, trials in done.items())
                yield Row(load, measure, *ours, *peer)

    def trial(self, store: Store, operation: str) -> Any:
        """On a new cluster, whose nodes reach each other directly."""
        milliseconds = round(self.plan.seconds * 1000)
        options = [f"--target={store.scheme}://", f"--clients={IN_FLIGHT}", f"--mix={operation}=1", "--preload"]
        times = [f"--warmup={milliseconds // 3}ms", f"--duration={milliseconds}ms"]
        return self.programs.load([*options, *times, "--no-history", "--no-report"], store.variables)[0]
