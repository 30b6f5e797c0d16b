"""Loads, alternating trials, and the rows of their results."""

import math
import statistics
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Self

# The keys of pgbench can only be numbers.
FIRST_KEY = 10**15
LARGE_BYTES = 64 * 1024
MANY_KEYS = 1_000_000
HEAD = "| part | load | measure | ours | peer | its result | ours / peer |\n|---|---|---|---|---|---|---|"


@dataclass(frozen=True)
class Load:
    value_bytes: int
    keys: int
    seconds: float
    operation: str = "put"
    connections: int = 2
    # The requests in flight on each connection.
    depth: int = 128
    # The rate of an open loop, as a share of what the closed loop has reached.
    share: float | None = None

    def __str__(self) -> str:
        pace = f"open loop at {self.share:.0%}" if self.share else f"{self.connections} × {self.depth}"
        return f"{self.operation}, {self.value_bytes:,} B, {self.keys:,} keys, {pace}"

    def options(self, rate: float | None = None) -> list[str]:
        pace = [f"--rate={math.ceil(rate)}"] if rate else ["--closed", f"--clients={self.connections * self.depth}"]
        return [*pace, f"--connections={self.connections}", f"--mix={self.operation}=1"]

    def records(self) -> list[str]:
        return [f"--key-space={self.keys}", f"--value-size={self.value_bytes}"]


# The base load, and one variation at a time. Large values come last, since they leave a server with work to do.
CASES: dict[str, Callable[[Load], Load]] = {
    "put": lambda base: base,
    "get": lambda base: replace(base, operation="get"),
    "open-50": lambda base: replace(base, share=0.5),
    "open-90": lambda base: replace(base, share=0.9),
    "many-keys": lambda base: replace(base, keys=MANY_KEYS),
    "large": lambda base: replace(base, value_bytes=LARGE_BYTES),
}


@dataclass(frozen=True)
class Sample:
    """One run of a client."""

    cpu: float
    operations: int
    rate: float
    # Only `loadgen` has these: its verdict, and in an open loop the p99 of its own start delay, in milliseconds.
    verdict: str = ""
    delay: float = math.nan

    def microseconds(self, idle: Sequence[Self]) -> float:
        """The CPU time of an operation, without the start and the end, which runs of few operations show."""
        cpu, operations = self.cpu - statistics.median(run.cpu for run in idle), self.operations - idle[0].operations
        return cpu / operations * 1e6 if cpu > 0 and operations > 0 else math.nan


def in_turns[T](trials: int, sides: Mapping[str, Callable[[], T]]) -> dict[str, list[T]]:
    """The results of each side. The order is A B, B A, …, so that a drift of the machine favours none."""
    results: dict[str, list[T]] = {name: [] for name in sides}
    for trial in range(trials):
        for name in reversed(list(sides)) if trial % 2 else sides:
            results[name].append(sides[name]())
    return results


def number(value: float) -> str:
    """With three significant digits."""
    rounded = float(f"{value:.3g}")
    decimals = 2 - math.floor(math.log10(abs(rounded))) if rounded else 0
    return f"{rounded:,.{max(decimals, 0)}f}"


def spread(values: Sequence[float]) -> str:
    if any(map(math.isnan, values)):
        return "too few operations"
    return f"{number(statistics.median(values))} ({number(min(values))} to {number(max(values))})"


def compared(sides: Mapping[str, Sequence[float]]) -> list[str]:
    """The cells for our side, which is the first, and for its peer, if there is one. Each ratio is of two trials of the same round."""
    (_, ours), *others = sides.items()
    if not others:
        return [spread(ours)]
    ((peer, peers),) = others
    return [spread(ours), peer, spread(peers), spread([our / its if its else math.nan for our, its in zip(ours, peers, strict=True)])]


def row(*cells: object) -> None:
    print(f"| {' | '.join(map(str, [*cells, '', '', ''][:7]))} |", flush=True)
