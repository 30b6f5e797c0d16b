from typing import Any

from pymongo import MongoClient, errors
from whitewater import Fail, Node, serve


class Client:
    def __init__(self, node: Node) -> None:
        # The driver must not retry. Only the primary serves linearizable reads.
        options = f"retryWrites=false&retryReads=false&timeoutMS={node.timeout * 1000:.0f}&w=majority"
        concern = "linearizable" if node.settings["read"] == "primary" else "local"
        reads = f"readPreference={node.settings['read']}&readConcernLevel={concern}"
        self.mongo: MongoClient[Any] = MongoClient(f"mongodb://{node.address}/?{options}&{reads}")
        self.close = self.mongo.close

    def run(self, method: str, *arguments: object) -> Any:
        try:
            return getattr(self.mongo.test.kv, method)(*arguments)
        except errors.ServerSelectionTimeoutError as error:
            # The request has reached no router. What a router has passed on may have been applied, whatever its error says.
            raise Fail(error) from error

    def read(self, key: str) -> Any:
        return (self.run("find_one", {"_id": key}) or {}).get("value")
    def write(self, key: str, value: str) -> None:
        self.run("replace_one", {"_id": key}, {"value": value}, True)
    def cas(self, key: str, expected: str, value: str) -> bool:
        return bool(self.run("replace_one", {"_id": key, "value": expected}, {"value": value}).matched_count)
    def delete(self, key: str) -> None:
        self.run("delete_one", {"_id": key})

serve(Client)
