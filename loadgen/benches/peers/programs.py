"""Runs programs on their cores, and ends them again."""

import json
import os
import re
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

INSTALL = "`.ci/measure peers` builds and installs all that is needed"
CORES = sorted(os.sched_getaffinity(0))
CLIENT, SERVERS = CORES[:1], CORES[-1:]
# Large values queue up at servers that share one core.
TIMEOUT = 30
# The exit code of `loadgen` for wrong usage.
USAGE = 2


class Failed(Exception):
    """Why there are no numbers."""


class Refused(Failed):
    """A program does not take its arguments, so another attempt would not help."""


@dataclass(frozen=True)
class Finished:
    output: bytes
    errors: str
    # User and system time of all threads, without that of child processes, in seconds.
    cpu: float

    def find(self, pattern: str) -> str:
        """The first group of a pattern in the output."""
        text = self.output.decode(errors="replace")
        match = re.search(pattern, text, re.MULTILINE)
        if match is None:
            raise Failed(f"the output lacks {pattern!r}:\n{text}{self.errors}")
        return match[1]


def text_of(file: IO[bytes]) -> str:
    file.seek(0)
    return file.read().decode(errors="replace").strip()[-2000:]


@dataclass(frozen=True)
class Process:
    command: Sequence[str]
    child: subprocess.Popen[bytes]
    output: IO[bytes]
    errors: IO[bytes]

    def failure(self) -> Failed:
        code = self.child.wait()
        kind = Refused if code == USAGE and Path(self.command[0]).name == "loadgen" else Failed
        return kind(f"`{' '.join(self.command)[:500]}` ended with {code}: {text_of(self.errors)}")


@contextmanager
def started(command: Sequence[str], cores: Sequence[int], variables: Mapping[str, str] = {}, user: str | None = None) -> Iterator[Process]:
    if not shutil.which(command[0]):
        raise Failed(f"cannot run {command[0]}; {INSTALL}")
    # Variables such as PGHOSTADDR would send a client elsewhere.
    inherited = {name: os.environ[name] for name in ("PATH", "TMPDIR") if name in os.environ}
    pinned = ["taskset", "--cpu-list", ",".join(map(str, cores)), *command]
    # Both append, so that reading them does not move the place at which the program writes.
    with tempfile.TemporaryFile("a+b") as output, tempfile.TemporaryFile("a+b") as errors:
        child = subprocess.Popen(pinned, stdin=subprocess.DEVNULL, stdout=output, stderr=errors, env={**inherited, **variables}, user=user)
        try:
            yield Process(command, child, output, errors)
        finally:
            # Our programs then stop their nodes, and remove their data.
            child.terminate()
            try:
                child.wait(TIMEOUT)
            except subprocess.TimeoutExpired:
                child.kill()
                child.wait()


def run(command: Sequence[str], cores: Sequence[int] = CLIENT, variables: Mapping[str, str] = {}, user: str | None = None) -> Finished:
    with started(command, cores, variables, user) as process:
        os.waitid(os.P_PID, process.child.pid, os.WEXITED | os.WNOWAIT)
        # This is the clock of `clock_getcpuclockid`, which Python lacks. `getrusage` would add the time of a client program.
        cpu = time.clock_gettime(~process.child.pid << 3 | 2)
        if process.child.wait() != 0:
            raise process.failure()
        process.output.seek(0)
        return Finished(process.output.read(), text_of(process.errors), cpu)


def named(program: str) -> str:
    """With its version, which some programs print as an error."""
    with started([program, "--version"], CLIENT) as process:
        process.child.wait()
        versions = re.findall(r"\d+\.\d+(?:\.\d+)?", f"{text_of(process.output)}\n{text_of(process.errors)}".strip().partition("\n")[0])
    return f"{Path(program).name} {max(versions, key=len, default='')}"


@dataclass(frozen=True)
class Programs:
    """The directories of Whitewater's programs, of a current etcd, and for all files."""

    directory: Path
    etcd: Path
    scratch: Path

    def path(self, name: str) -> str:
        return str((self.etcd if name == "etcd" else self.directory) / name)

    def loadgen(self, options: Sequence[str], cores: Sequence[int] = CLIENT) -> tuple[Any, float]:
        """The summary of a `loadgen run` in which no operation has failed, with the `lag` of its `load.json`; and its CPU time."""
        folder = self.scratch / "run"
        command = [self.path("loadgen"), "run", "--json", f"--out={folder}", f"--timeout={TIMEOUT}s", f"--drain={TIMEOUT}s", *options]
        try:
            finished = run(command, cores, {"PATH": f"{self.etcd}:{self.directory}:{os.environ['PATH']}"})
            summary = {**json.loads(finished.output), "lag": json.loads((folder / "load.json").read_text()).get("lag")}
        finally:
            shutil.rmtree(folder, ignore_errors=True)
        counts = summary["load"]["counts"]
        if summary["partial"] or counts["failed"] or counts["unknown"] or summary["outcomes"].get("not_found"):
            raise Failed(f"operations of `{' '.join(command)}` have failed, or found nothing: {counts}, {summary['outcomes']}")
        return summary, finished.cpu
