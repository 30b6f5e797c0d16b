"""Runs programs and clusters, and ends them again."""

import json
import os
import re
import resource
import shutil
import subprocess
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

VALUE_BYTES = 256
INSTALL = "`.ci/measure peers` builds and installs all that is needed"


class Failed(Exception):
    """Why there are no numbers."""


@dataclass(frozen=True)
class Finished:
    output: bytes
    # User and system time of all threads, in seconds.
    cpu: float

    def find(self, pattern: str) -> str:
        """The first group of a pattern in the output."""
        text = self.output.decode(errors="replace")
        match = re.search(pattern, text, re.MULTILINE)
        if match is None:
            raise Failed(f"the output lacks {pattern!r}:\n{text}")
        return match[1]


@contextmanager
def started(command: Sequence[str], errors: IO[bytes], variables: Mapping[str, str]) -> Iterator[subprocess.Popen[bytes]]:
    # Variables such as PGHOSTADDR would send a client elsewhere.
    inherited = {name: os.environ[name] for name in ("PATH", "TMPDIR") if name in os.environ}
    try:
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors, env={**inherited, **variables})
    except OSError as error:
        raise Failed(f"cannot run {command[0]}: {error.strerror}; {INSTALL}") from None
    with process:
        try:
            yield process
        finally:
            if process.poll() is None:
                stop(process)


def stop(process: subprocess.Popen[bytes]) -> None:
    # Our programs then stop their nodes, and remove their data.
    process.terminate()
    try:
        process.communicate(timeout=30)
    except subprocess.TimeoutExpired:
        process.kill()


def failure(command: Sequence[str], code: int, errors: IO[bytes]) -> Failed:
    errors.seek(0)
    return Failed(f"`{' '.join(command)}` ended with {code}: {errors.read().decode(errors='replace').strip()}")


def run(command: Sequence[str], variables: Mapping[str, str] | None = None) -> Finished:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    with tempfile.TemporaryFile() as errors, started(command, errors, variables or {}) as process:
        output, _ = process.communicate()
        if process.returncode != 0:
            raise failure(command, process.returncode, errors)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return Finished(output, after.ru_utime - before.ru_utime + after.ru_stime - before.ru_stime)


def version(program: str) -> str:
    return run([program, "--version"]).find(r"(\d+\.\d+(?:\.\d+)?)")


@dataclass(frozen=True)
class Store:
    name: str
    scheme: str
    # For the program that starts its nodes.
    variables: Mapping[str, str]


class Programs:
    """Whitewater's programs, and a directory for their files."""

    def __init__(self, directory: Path, etcd: Path, scratch: Path) -> None:
        self.loadgen, self.chaos = str(directory / "loadgen"), str(directory / "chaos")
        self.etcd, self.scratch = etcd, scratch
        self.version = f"Whitewater {version(self.loadgen)}"

    def current_etcd(self) -> Store:
        return Store(f"etcd {version(str(self.etcd / 'etcd'))}", "etcd", {"PATH": f"{self.etcd}:{os.environ['PATH']}"})

    def load(self, options: Sequence[str], variables: Mapping[str, str] | None = None) -> tuple[Any, float]:
        """The summary of a `loadgen run` in which every operation has succeeded, and its CPU time."""
        folder = self.scratch / "run"
        size = [] if any(option.startswith("--value-size") for option in options) else [f"--value-size={VALUE_BYTES}"]
        command = [self.loadgen, "run", "--closed", *size, "--json", f"--out={folder}", *options]
        finished = run(command, variables)
        shutil.rmtree(folder)
        summary = json.loads(finished.output)
        counts = summary["load"]["counts"]
        if summary["partial"] or counts["ok"] != summary["load"]["planned"]:
            raise Failed(f"not all operations of `{' '.join(command)}` succeeded: {counts}")
        return summary, finished.cpu

    @contextmanager
    def cluster(self, store: Store, nodes: int) -> Iterator[list[str]]:
        """The endpoints of a new cluster."""
        command = [self.chaos, "up", f"--target={store.scheme}", f"--nodes={nodes}", "--json"]
        with tempfile.TemporaryFile() as errors, started(command, errors, store.variables) as process:
            assert process.stdout
            line = process.stdout.readline()
            if not line:
                raise failure(command, process.wait(), errors)
            yield json.loads(line)["endpoints"]
