"""Measures the store against etcd, and loadgen against h2load, redis-benchmark and pgbench. Prints one Markdown table.

`loadgen/docs/peers.md` says what is measured, and where the two sides differ.
"""

import argparse
import math
import os
import signal
import sys
import tempfile
from pathlib import Path

import clients
import stores
from programs import Failed, Programs
from trials import Plan, table

ROOT = Path(__file__).resolve().parents[3]
PARTS: dict[str, type[stores.Stores | clients.Peer]] = {
    "store": stores.Stores,
    "h2load": clients.H2load,
    "redis-benchmark": clients.RedisBenchmark,
    "pgbench": clients.Pgbench,
}


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 loadgen/benches/peers", description=__doc__)
    parser.add_argument("--part", action="append", choices=PARTS, help="measure only this; repeatable [all]")
    parser.add_argument("--trials", type=int, default=3, metavar="N", help="of each side [3]")
    parser.add_argument("--seconds", type=float, default=1.5, metavar="S", help="length of a trial [1.5]")
    parser.add_argument("--many-keys", type=int, default=Plan.many_keys, metavar="N", help="of the large loads [%(default)s]")
    parser.add_argument("--programs", type=Path, default=ROOT / "target/release", metavar="DIR",
                        help="with loadgen and chaos [target/release]")
    parser.add_argument("--etcd", type=Path, default=ROOT / "target/tools/etcd", metavar="DIR",
                        help="with a current etcd [target/tools/etcd]")
    asked = parser.parse_args()
    if min(asked.trials, asked.many_keys) < 1 or not 0.1 <= asked.seconds < math.inf:
        parser.error("--trials and --many-keys must be at least 1, and --seconds at least 0.1")
    return asked


def measure(asked: argparse.Namespace, scratch: Path) -> str:
    programs = Programs(asked.programs.resolve(), asked.etcd.resolve(), scratch)
    plan = Plan(asked.trials, asked.seconds, asked.many_keys)
    # Each part asks its programs for their versions, so a missing one is named before the first trial.
    parts = [part(programs, plan) for name, part in PARTS.items() if name in (asked.part or PARTS)]
    rows = [row for part in parts for row in part.rows()]
    return (
        f"{programs.version} on {len(os.sched_getaffinity(0))} cores. Median (minimum to maximum) of {plan.trials} alternating trials"
        f" of {plan.seconds:g} s.\n\n{table(rows)}"
    )


def main() -> None:
    asked = arguments()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(130))
    try:
        with tempfile.TemporaryDirectory(prefix="whitewater-peers-") as scratch:
            print(measure(asked, Path(scratch)))
    except Failed as reason:
        sys.exit(f"error: {reason}")


if __name__ == "__main__":
    main()
