"""Alternating trials, and the table of their results."""

import math
import statistics
import sys
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TypeVar

T = TypeVar("T")


@dataclass(frozen=True)
class Plan:
    trials: int
    seconds: float
    many_keys: int = 1_000_000

    def in_turns(self, load: str, sides: Mapping[str, Callable[[], T]]) -> dict[str, list[T]]:
        """The results of each side. The order is A B C, C B A, …, so that a drift of the machine favours none."""
        results: dict[str, list[T]] = {name: [] for name in sides}
        for trial in range(self.trials):
            print(f"{load}: trial {trial + 1} of {self.trials}", file=sys.stderr)
            for name in reversed(list(sides)) if trial % 2 else sides:
                results[name].append(sides[name]())
        return results


@dataclass(frozen=True)
class Row:
    load: str
    measure: str
    our_name: str
    ours: Sequence[float]
    peer_name: str
    peers: Sequence[float]

    def cells(self) -> list[str]:
        # Each ratio is of two trials of the same round.
        ratios = [ours / peers if peers else math.nan for ours, peers in zip(self.ours, self.peers, strict=True)]
        return [self.load, self.measure, self.our_name, spread(self.ours), self.peer_name, spread(self.peers), spread(ratios)]


def number(value: float) -> str:
    """With three significant digits."""
    rounded = float(f"{value:.3g}")
    decimals = 2 - math.floor(math.log10(abs(rounded))) if rounded else 0
    return f"{rounded:,.{max(decimals, 0)}f}"


def spread(values: Sequence[float]) -> str:
    if any(map(math.isnan, values)):
        return "too few operations"
    return f"{number(statistics.median(values))} ({number(min(values))} to {number(max(values))})"


def table(rows: Iterable[Row]) -> str:
    head = ["load", "measure", "ours", "result", "peer", "result", "ours / peer"]
    lines = [f"| {' | '.join(cells)} |" for cells in [head, *(row.cells() for row in rows)]]
    return "\n".join([lines[0], "|---" * len(head) + "|", *lines[1:]])
