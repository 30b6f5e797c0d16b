"""A real storage engine as a store of one node: engine.py ENGINE SYNC PORT DATA. With SYNC `always`, it has its durable settings."""

import os
import sys
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, HTTPServer

ENGINE, IS_DURABLE, PORT = sys.argv[1], sys.argv[2] == "always", int(sys.argv[3])
Engine = tuple[Callable[[bytes], bytes | None], Callable[[bytes, bytes], object]]


def sqlite(journal: str) -> Engine:
    import sqlite3

    database = sqlite3.connect("db", isolation_level=None)
    database.executescript(
        f"pragma synchronous={'extra' if IS_DURABLE else 'off'}; pragma journal_mode={journal}; pragma wal_autocheckpoint=50;"
        "create table if not exists kv(k primary key, v)"
    )
    return (
        lambda key: next((value for (value,) in database.execute("select v from kv where k = ?", [key])), None),
        lambda key, value: database.execute("replace into kv values(?, ?)", [key, value]),
    )


def lmdb(is_mapped: bool) -> Engine:
    import lmdb

    environment = lmdb.open(".", map_size=1 << 30, writemap=is_mapped, sync=IS_DURABLE)

    def get(key: bytes) -> bytes | None:
        with environment.begin() as transaction:
            value: bytes | None = transaction.get(key)
            return value

    def put(key: bytes, value: bytes) -> None:
        with environment.begin(write=True) as transaction:
            transaction.put(key, value)

    return get, put


def rocksdb() -> Engine:
    import rocksdict

    options, writes = rocksdict.Options(raw_mode=True), rocksdict.WriteOptions()
    # So that it flushes and compacts soon.
    options.set_write_buffer_size(64 << 10)
    writes.sync = IS_DURABLE
    database = rocksdict.Rdict("db", options)
    return database.get, lambda key, value: database.put(key, value, writes)


class Handler(BaseHTTPRequestHandler):
    def answer(self, status: int, body: bytes = b"") -> None:
        self.wfile.write(b"HTTP/1.0 %d Status\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body))

    def do_GET(self) -> None:
        value = get(self.path.encode())
        self.answer(404 if value is None else 200, value or b"")

    def do_PUT(self) -> None:
        put(self.path.encode(), self.rfile.read(int(self.headers["Content-Length"])))
        self.answer(200)


os.chdir(sys.argv[4])
name, _, variant = ENGINE.partition("-")
get, put = sqlite(variant) if name == "sqlite" else lmdb(variant == "writemap") if name == "lmdb" else rocksdb()
HTTPServer.request_queue_size = 128
HTTPServer(("127.0.0.1", PORT), Handler).serve_forever()
