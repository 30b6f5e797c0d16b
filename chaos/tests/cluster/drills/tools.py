"""What the owner has no packaged tool for: clients of NATS and ZooKeeper, and a name that moves. Usage: tools.py TOOL PORT ARGUMENT..."""

import contextlib
import json
import os
import socket
import ssl
import struct
import sys
import threading
import time
from pathlib import Path


def nats(port: int, subject: str = "", body: str = "") -> None:
    """Prints the answer to a request. Without one, it stays connected."""
    plain = socket.create_connection(("127.0.0.1", port), timeout=10 if subject else None)
    plain.makefile("rb").readline()
    server = ssl.create_default_context(cafile="ca.pem").wrap_socket(plain, server_hostname="127.0.0.1")
    login = json.dumps({"user": "shop", "pass": os.environ["PASSWORD"], "verbose": False})
    inbox = f"answer.{os.getpid()}"
    request = f"PUB {subject} {inbox} {len(body)}\r\n{body}\r\n" if subject else ""
    server.sendall(f"CONNECT {login}\r\nSUB {inbox} 1\r\n{request}".encode())
    for line in server.makefile():
        if line.startswith("PING"):
            server.sendall(b"PONG\r\n")
        elif line.startswith(("{", "-ERR")):
            print(line.strip())
            sys.exit(line.startswith("-ERR") or '"error"' in line)
    sys.exit("the server closed the connection")


def zookeeper(port: int, verb: str = "", path: str = "") -> None:
    """`create PATH` or `list PATH`. Without either, it stays connected."""
    server = socket.create_connection(("127.0.0.1", port), timeout=20)
    answers = server.makefile("rb")

    def field(content: bytes) -> bytes:
        return struct.pack(">i", len(content)) + content

    def ask(request: bytes) -> bytes:
        server.sendall(field(request))
        length = answers.read(4) or sys.exit("the server closed the connection")
        return answers.read(int.from_bytes(length, "big"))

    ask(struct.pack(">iqiq", 0, 0, 30_000, 0) + field(bytes(16)))
    while not verb:
        ask(struct.pack(">ii", -2, 11))
        time.sleep(1)
    if verb == "create":
        open_to_all = struct.pack(">ii", 1, 31) + field(b"world") + field(b"anyone")
        answer = ask(struct.pack(">ii", 1, 1) + field(path.encode()) + field(b"") + open_to_all + bytes(4))
    else:
        answer = ask(struct.pack(">ii", 1, 8) + field(path.encode()) + bytes(1))
    ask(struct.pack(">ii", 2, -11))
    if error := int.from_bytes(answer[12:16], "big", signed=True):
        sys.exit(f"error {error}")
    names = answer[20:] if verb == "list" else b""
    while names:
        end = 4 + int.from_bytes(names[:4], "big")
        print(names[4:end].decode())
        names = names[end:]


def name(port: int) -> None:
    """Leads each new connection to the port in the file `leads-to`, and leaves the others where they are."""

    def copy(source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                sink.sendall(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    listener = socket.create_server(("127.0.0.1", port))
    while True:
        client, _ = listener.accept()
        try:
            server = socket.create_connection(("127.0.0.1", int(Path("leads-to").read_text())))
        except ConnectionRefusedError:
            client.close()
            continue
        for ends in (client, server), (server, client):
            threading.Thread(target=copy, args=ends, daemon=True).start()


if __name__ == "__main__":
    globals()[sys.argv[1]](int(sys.argv[2]), *sys.argv[3:])
