"""The servers of the clients, on 127.0.0.1 and on one core."""

import json
import os
import shutil
import socket
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

from programs import SERVERS, Failed, Process, Programs, Refused, run, started, text_of

HOST = "127.0.0.1"
START_SECONDS = 60
MEMORY = Path("/dev/shm")
NGINX = """
daemon off; master_process off; pid nginx.pid; error_log stderr crit;
events { worker_connections 4096; }
http {
    access_log off; keepalive_requests 1000000000; client_max_body_size 0;
    client_body_temp_path body; proxy_temp_path body; fastcgi_temp_path body; uwsgi_temp_path body; scgi_temp_path body;
    server { listen ADDRESS; root values; dav_methods PUT DELETE; }
}
"""


def free_ports(count: int) -> list[int]:
    with ExitStack() as stack:
        return [stack.enter_context(socket.create_server((HOST, 0))).getsockname()[1] for _ in range(count)]


class Servers:
    """Each method that is named after a server starts it, and returns the addresses of its nodes."""

    def __init__(self, programs: Programs, folder: Path, stack: ExitStack) -> None:
        self.programs, self.folder, self.stack = programs, folder, stack
        self.processes: list[Process] = []

    def start(self, *command: str, user: str | None = None) -> Process:
        self.processes.append(self.stack.enter_context(started(command, SERVERS, user=user)))
        return self.processes[-1]

    def eventually[T](self, attempt: Callable[[], T]) -> T:
        deadline = time.monotonic() + START_SECONDS
        while True:
            for process in self.processes:
                if process.child.poll() is not None:
                    raise process.failure()
            try:
                return attempt()
            except Refused:
                raise
            except (Failed, OSError, json.JSONDecodeError) as reason:
                if time.monotonic() > deadline:
                    raise Failed(f"the servers are not ready after {START_SECONDS} s: {reason}") from None
            time.sleep(0.1)

    def listening(self, ports: Sequence[int]) -> list[str]:
        for port in ports:
            self.eventually(partial(socket.create_connection, (HOST, port))).close()
        return [f"{HOST}:{port}" for port in ports]

    def raft(self) -> list[str]:
        ports = free_ports(3)
        for port in ports:
            peers = ",".join(f"n{other}={HOST}:{other}" for other in ports if other != port)
            self.start(self.programs.path("server"), f"--node-id=n{port}", f"--port={port}", f"--data-dir={self.folder / str(port)}",
                       f"--peers={peers}", "--log=warn")
        return self.listening(ports)

    def etcd(self) -> list[str]:
        ports = free_ports(6)
        peers = {port: f"http://{HOST}:{peer}" for port, peer in zip(ports[:3], ports[3:], strict=True)}
        cluster = ",".join(f"n{port}={peer}" for port, peer in peers.items())
        for port, peer in peers.items():
            self.start(self.programs.path("etcd"), f"--name=n{port}", f"--data-dir={self.folder / str(port)}", "--log-level=error",
                       f"--listen-client-urls=http://{HOST}:{port}", f"--advertise-client-urls=http://{HOST}:{port}",
                       f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}", f"--initial-cluster={cluster}")
        return self.listening(ports[:3])

    def redis(self) -> list[str]:
        (port,) = free_ports(1)
        self.start("redis-server", "--bind", HOST, "--port", str(port), "--dir", str(self.folder), "--save", "")
        return self.listening([port])

    def nats(self) -> list[str]:
        (port,) = free_ports(1)
        self.start("nats-server", f"--addr={HOST}", f"--port={port}", "--jetstream", f"--store_dir={self.folder}")
        return self.listening([port])

    def nginx(self) -> list[str]:
        """A store with a file for each key."""
        (port,) = free_ports(1)
        # On a disk, each file that replaces another would be flushed.
        has_room = MEMORY.is_dir() and shutil.disk_usage(MEMORY).free > 2**30
        folder = Path(self.stack.enter_context(tempfile.TemporaryDirectory(dir=MEMORY if has_room else self.folder)))
        (folder / "values").mkdir()
        (folder / "nginx.conf").write_text(NGINX.replace("ADDRESS", f"{HOST}:{port}"))
        self.start("nginx", "-e", "stderr", "-p", str(folder), "-c", "nginx.conf")
        return self.listening([port])

    def postgres(self) -> list[str]:
        (port,) = free_ports(1)
        # Debian keeps the programs of the server out of PATH.
        initdb = Path(shutil.which("initdb") or max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), default="initdb"))
        user = "postgres" if os.geteuid() == 0 else None
        if user:
            shutil.chown(self.folder, user)
        run([str(initdb), "--auth=trust", "--username=postgres", "--no-sync", "--encoding=UTF8", str(self.folder)], user=user)
        self.start(str(initdb.resolve().with_name("postgres")), "-D", str(self.folder), "-h", HOST, "-p", str(port), "-k", "", user=user)
        return self.listening([port])

    def galera(self) -> list[str]:
        return self.by_chaos("galera")

    def zookeeper(self) -> list[str]:
        return self.by_chaos("zookeeper")

    def by_chaos(self, store: str) -> list[str]:
        process = self.start(self.programs.path("chaos"), "up", f"--target={store}", "--nodes=1", "--json")
        return list(self.eventually(lambda: json.loads(text_of(process.output)))["endpoints"])


@contextmanager
def servers(programs: Programs) -> Iterator[Servers]:
    with ExitStack() as stack:
        folder = programs.scratch / "servers"
        folder.mkdir()
        stack.callback(shutil.rmtree, folder)
        yield Servers(programs, folder, stack)
