"""The reference store against a current etcd, under the load of `loadgen`."""

import math
from collections.abc import Callable
from functools import partial
from typing import Any

from programs import CORES, Programs, named
from trials import LARGE_BYTES, Load, compared, in_turns, row

# The figures taken from the summary of a run with one kind of operation. One with too few operations has no p99.
MEASURES: dict[str, Callable[[Any, str], float]] = {
    "operations/s": lambda summary, _: summary["load"]["ok_rate"],
    "p99, ms": lambda summary, operation: (summary["load"]["operations"][operation]["service"]["p99"] or math.nan) / 1e6,
    "servers' CPU, µs/op": lambda summary, _: summary["cpu_us_per_ok"]["servers"] or math.nan,
}


def trial(programs: Programs, scheme: str, load: Load) -> Any:
    """On a new cluster, which shares two cores with the client. With large values, it has to be long enough for a snapshot."""
    seconds = load.seconds * (4 if load.value_bytes >= LARGE_BYTES else 1.5)
    preload = ["--preload"] if load.operation == "get" else []
    times = [f"--warmup={seconds / 3:.3f}s", f"--duration={seconds:.3f}s"]
    return programs.loadgen([f"--target={scheme}://", *load.records(), *load.options(), *preload, *times], CORES[:2])[0]


def measure(programs: Programs, trials: int, load: Load) -> None:
    sides = {"raft": partial(trial, programs, "raft", load), named(programs.path("etcd")): partial(trial, programs, "etcd", load)}
    done = in_turns(trials, sides)
    for name, read in MEASURES.items():
        row("store", load, name, *compared({side: [read(summary, load.operation) for summary in runs] for side, runs in done.items()}))
