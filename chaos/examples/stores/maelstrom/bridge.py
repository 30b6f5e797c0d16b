"""Carries the messages of a Maelstrom node over TCP. The name of a client ends with the number of its node."""
import asyncio
import contextlib
import json
import shlex
import sys
from subprocess import PIPE


async def main(me: str, ports: dict[str, int], directory: str, command: str) -> None:
    node = await asyncio.create_subprocess_exec(*shlex.split(command), cwd=directory, stdin=PIPE, stdout=PIPE, limit=1 << 30)
    assert node.stdin and node.stdout
    here = {me: node.stdin}
    away = {name: asyncio.Queue[bytes]() for name in ports if name != me}

    async def route(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError):
            async for line in reader:
                with contextlib.suppress(ValueError, KeyError):  # Part of a line, or for nobody.
                    source, to = (json.loads(line)[end] for end in ("src", "dest"))
                    if source[0] == "c" and source[-1] == me[-1]:
                        here.setdefault(source, writer)
                    (here[to].write if to in here else away[f"n{to[-1]}"].put_nowait)(line.rstrip() + b"\n")

    async def send(name: str) -> None:
        while True:
            with contextlib.suppress(OSError):
                _, peer = await asyncio.open_connection("127.0.0.1", ports[name])
                while not peer.is_closing():
                    peer.write(await away[name].get())
            await asyncio.sleep(0.1)

    init = {"type": "init", "msg_id": 0, "node_id": me, "node_ids": list(ports)}
    node.stdin.write(json.dumps({"id": 0, "src": "c0", "dest": me, "body": init}).encode() + b"\n")
    await asyncio.start_server(route, "127.0.0.1", ports[me], limit=1 << 30)
    _senders = asyncio.gather(*map(send, away))
    await route(node.stdout, node.stdin)
    sys.exit(await node.wait())

asyncio.run(main(sys.argv[1], json.loads(sys.argv[2]), *sys.argv[3:]))
