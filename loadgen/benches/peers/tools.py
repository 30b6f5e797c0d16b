"""The usual benchmarks of the stores. Each function makes about `count` operations, and fails if one of them does."""

import csv
import math
from pathlib import Path

from programs import CLIENT, TIMEOUT, Failed, run
from trials import FIRST_KEY, Load, Sample


def redis_benchmark(load: Load, node: str, count: int, _: Path) -> Sample:
    """It exits with 1 at the first error."""
    host, port = node.split(":")
    shape = ["-c", str(load.connections), "-P", str(load.depth), "-n", str(count), "-r", str(load.keys), "-d", str(load.value_bytes)]
    finished = run(["redis-benchmark", "-h", host, "-p", port, *shape, "-t", {"put": "set", "get": "get"}[load.operation], "--csv"])
    (result,) = csv.DictReader(finished.output.decode().splitlines())
    # It measures whole milliseconds, and a short run may have none.
    return Sample(finished.cpu, count, min(float(result["rps"]), count * 1e3))


def pgbench(load: Load, node: str, count: int, scratch: Path) -> Sample:
    # The statements of `loadgen/stores/src/postgres/client/statement.rs`.
    statement = {
        "put": "INSERT INTO whitewater VALUES (:k, :v) ON CONFLICT (k) DO UPDATE SET v = excluded.v",
        "get": "SELECT (SELECT v FROM whitewater WHERE k = :k) WHERE current_setting('transaction_read_only') = 'off'",
    }[load.operation]
    script = scratch / "pgbench.sql"
    script.write_text(f"\\set k random({FIRST_KEY}, {FIRST_KEY + load.keys - 1})\n{statement}\n")
    shape = [f"--client={load.connections}", f"--transactions={count // load.connections}", f"--define=v={'v' * load.value_bytes}"]
    command = ["pgbench", "--no-vacuum", "--protocol=prepared", f"--file={script}", *shape, f"postgres://postgres@{node}/postgres"]
    # By default, values would arrive in hexadecimal, at twice their size.
    finished = run(command, CLIENT, {"PGOPTIONS": "-c bytea_output=escape"})
    processed = int(finished.find(r"actually processed: (\d+)"))
    if processed != count:
        raise Failed(f"pgbench has made {processed} of {count} transactions")
    return Sample(finished.cpu, count, float(finished.find(r"^tps = ([\d.]+)")))


def mariadb_slap(load: Load, node: str, count: int, scratch: Path) -> Sample:
    """It repeats one text, so the server draws the key of a put, and all reads are of one key."""
    key, value = f"{FIRST_KEY} + CAST(FLOOR(RAND() * {load.keys}) AS UNSIGNED)", "v" * load.value_bytes
    script = scratch / "slap.sql"
    script.write_text({
        "put": f"INSERT INTO test.whitewater VALUES ({key}, _binary'{value}') ON DUPLICATE KEY UPDATE v = VALUES(v)",
        "get": f"SELECT (SELECT v FROM test.whitewater WHERE k = '{FIRST_KEY}')",
    }[load.operation])
    host, port = node.split(":")
    server = [f"--host={host}", f"--port={port}", "--protocol=tcp", "--user=root", "--create-schema=test", "--no-drop"]
    shape = [f"--query={script}", f"--concurrency={load.connections}", f"--number-of-queries={count}"]
    finished = run(["mariadb-slap", "--no-defaults", *server, *shape])
    # Its exit code does not show a failed query.
    if finished.errors:
        raise Failed(finished.errors)
    return Sample(finished.cpu, count, count / max(float(finished.find(r"Average number of seconds.*: ([\d.]+)")), 1e-3))


def wrk(load: Load, node: str, count: int, scratch: Path) -> Sample:
    """It repeats one request, for whole seconds and not `count` times. To show its start and end, it only opens its connections."""
    is_idle = count <= load.connections
    script = scratch / "wrk.lua"
    put = f'wrk.method = "PUT"\nwrk.body = string.rep("v", {load.value_bytes})\n' if load.operation == "put" else ""
    script.write_text("function delay() return 60000 end" if is_idle else put)
    shape = ["--threads=1", f"--connections={load.connections}", f"--duration={1 if is_idle else math.ceil(load.seconds)}s"]
    finished = run(["wrk", *shape, f"--timeout={TIMEOUT}s", f"--script={script}", f"http://{node}/{FIRST_KEY}"])
    if b"Non-2xx" in finished.output or b"Socket errors" in finished.output:
        raise Failed(f"requests of wrk have failed:\n{finished.output.decode()}")
    return Sample(finished.cpu, int(finished.find(r"(\d+) requests in")), float(finished.find(r"^Requests/sec: +([\d.]+)")))
