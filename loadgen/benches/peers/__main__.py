"""Measures loadgen on each way into a store against the usual tool, and the reference store against etcd. Prints one Markdown table.

`chaos/docs/results.md` says what is measured, and where the two sides differ.
"""

import argparse
import math
import os
import signal
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from functools import partial
from pathlib import Path

import stores
from programs import Failed, Programs, named
from trials import CASES, HEAD, Load
from ways import FEW_CASES, ROOT, WAYS, clients

PARTS = [*WAYS, "store"]
failures: list[str] = []


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python3 loadgen/benches/peers", description=__doc__)
    add = parser.add_argument
    add("--part", action="append", choices=PARTS, help="measure only this; repeatable [all]")
    add("--case", action="append", choices=CASES,
        help=f"measure only this load; repeatable [all; for etcd, galera, nats, zookeeper and store: {', '.join(FEW_CASES)}]")
    add("--value-size", type=int, default=100, metavar="BYTES", help="of all cases but `large` [%(default)s]")
    add("--keys", type=int, default=1000, metavar="N", help="of all cases but `many-keys` [%(default)s]")
    add("--connections", type=int, metavar="N", help="[that of the part]")
    add("--depth", type=int, metavar="N", help="requests in flight on each connection, in the parts that pipeline [that of the part]")
    add("--trials", type=int, default=3, metavar="N", help="of each side [%(default)s]")
    add("--seconds", type=float, default=1, metavar="S", help="length of a trial [%(default)s]")
    add("--programs", type=Path, default=ROOT / "target/release", metavar="DIR",
        help="with loadgen and server, and for galera and zookeeper with chaos [target/release]")
    add("--etcd", type=Path, default=ROOT / "target/tools/etcd", metavar="DIR", help="with a current etcd [target/tools/etcd]")
    asked = parser.parse_args()
    counts = (asked.value_size, asked.keys, asked.connections, asked.depth, asked.trials)
    if any(count is not None and count < 1 for count in counts) or not 0.1 <= asked.seconds < math.inf:
        parser.error("sizes and counts must be at least 1, and --seconds at least 0.1")
    return asked


@contextmanager
def reported(what: str) -> Iterator[None]:
    """A failure ends only this measurement."""
    try:
        yield
    except (Failed, OSError, LookupError) as reason:
        failures.append(what)
        print(f"error: {what}: {reason if isinstance(reason, Failed) else repr(reason)}", file=sys.stderr)


def measure(part: str, asked: argparse.Namespace, programs: Programs) -> None:
    way = WAYS.get(part, WAYS["raft"])
    base = Load(asked.value_size, asked.keys, asked.seconds, connections=asked.connections or way.connections, depth=way.depth)
    if way.depth > 1 and asked.depth:
        base = replace(base, depth=asked.depth)
    is_store = part == "store"
    with nullcontext(partial(stores.measure, programs, asked.trials)) if is_store else clients(part, programs, base, asked.trials) as one:
        for case, vary in CASES.items():
            if case in (asked.case or (FEW_CASES if is_store else way.cases)):
                if is_store and vary(base).share and not asked.part:
                    continue
                with reported(f"{part} ({case})"):
                    if is_store and vary(base).share:
                        raise Failed("the stores are only compared in closed loops; name other parts with --part")
                    one(vary(base))


def main() -> None:
    asked = arguments()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit(130))
    # Debian has nginx and nats-server there.
    os.environ["PATH"] += ":/usr/sbin"
    with tempfile.TemporaryDirectory(prefix="whitewater-peers-") as scratch, reported("loadgen"):
        # As root, PostgreSQL runs as another user.
        Path(scratch).chmod(0o711)
        programs = Programs(asked.programs.resolve(), asked.etcd.resolve(), Path(scratch))
        print(named(programs.path("loadgen")), end=". ")
        print(f"Median (minimum to maximum) of {asked.trials} alternating trials of {asked.seconds:g} s.\n\n{HEAD}", flush=True)
        for part in asked.part or PARTS:
            with reported(part):
                measure(part, asked, programs)
    if failures:
        sys.exit(f"error: not measured: {', '.join(failures)}")


if __name__ == "__main__":
    main()
