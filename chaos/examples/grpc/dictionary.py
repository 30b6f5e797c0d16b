# mypy: allow-subclassing-any, allow-untyped-decorators, disable-error-code="import-not-found,import-untyped"
"""A dictionary that PySyncObj replicates, behind the gRPC service of dictionary.proto."""
import asyncio
import sys
from collections.abc import Callable
from typing import Any

import grpc
from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, SyncObjConsumer, replicated

messages, services = grpc.protos_and_services("dictionary.proto")  # From the directory of this program.
type Context = grpc.aio.ServicerContext[Any, Any]


class Data(SyncObjConsumer):
    """The state machine. Each node applies these commands in the order of the log."""

    def __init__(self) -> None:
        super().__init__()
        self.values: dict[bytes, bytes] = {}

    @replicated
    def put(self, key: bytes, value: bytes) -> bytes | None:
        before, self.values[key] = self.values.get(key), value
        return before

    @replicated
    def get(self, key: bytes) -> bytes | None:
        return self.values.get(key)

    @replicated
    def swap(self, key: bytes, expected: bytes | None, value: bytes) -> bool:
        if swapped := self.values.get(key) == expected:
            self.values[key] = value
        return swapped

    @replicated
    def delete(self, key: bytes) -> bytes | None:
        return self.values.pop(key, None)


def found(value: bytes | None) -> object:
    return messages.Found(exists=value is not None, value=value)


class Dictionary:
    def __init__(self, raft: str, others: list[str], directory: str) -> None:
        self.data = Data()
        settings = SyncObjConf(journalFile=f"{directory}/journal", fullDumpFile=f"{directory}/dump", commandsWaitLeader=False,
                               connectionRetryTime=0.5)
        node = SyncObj(raft, others, settings, consumers=[self.data])
        # Between two ticks, role and term belong together. Another thread could see the role of a deposed leader with its new term.
        self.status = node.getStatus()
        node.addOnTickCallback(lambda: setattr(self, "status", node.getStatus()))

    async def commit(self, context: Context, command: Callable[..., None], *arguments: bytes | None) -> Any:
        status = self.status
        if status["state"] != messages.StatusReply.LEADER:  # The enum has the numbers of PySyncObj.
            leader = (("leader", status["leader"].address),) if status["leader"] else ()
            await context.abort(grpc.StatusCode.FAILED_PRECONDITION, "not the leader", leader)
        loop, outcome = asyncio.get_running_loop(), asyncio.Queue[tuple[object, int]]()
        command(*arguments, callback=lambda result, error: loop.call_soon_threadsafe(outcome.put_nowait, (result, error)))
        result, error = await outcome.get()
        if error != FAIL_REASON.SUCCESS:
            await context.abort(grpc.StatusCode.UNAVAILABLE, f"FAIL_REASON {error} of PySyncObj")
        return result

    async def Put(self, request: Any, context: Context) -> object:
        return found(await self.commit(context, self.data.put, request.key, request.value))

    async def Get(self, request: Any, context: Context) -> object:
        if request.source == messages.GetRequest.LOCAL:
            return found(self.data.values.get(request.key))
        return found(await self.commit(context, self.data.get, request.key))

    async def Swap(self, request: Any, context: Context) -> object:
        expected = request.expected if request.HasField("expected") else None
        return messages.SwapReply(swapped=await self.commit(context, self.data.swap, request.key, expected, request.value))

    async def Delete(self, request: Any, context: Context) -> object:
        return found(await self.commit(context, self.data.delete, request.key))

    async def Status(self, request: Any, context: Context) -> object:
        status = self.status
        return messages.StatusReply(role=status["state"], term=status["raft_term"])


async def serve(api: str, raft: str, others: str, directory: str) -> None:
    server = grpc.aio.server()
    services.add_DictionaryServicer_to_server(Dictionary(raft, others.split(",") if others else [], directory), server)
    server.add_insecure_port(api)
    await server.start()
    await server.wait_for_termination()


asyncio.run(serve(*sys.argv[1:]))
