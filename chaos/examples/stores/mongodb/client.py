from typing import Any

from pymongo import MongoClient, errors
from whitewater import Fail, Node, serve


class Client:
    def __init__(self, node: Node) -> None:
        # The driver must neither look for the primary nor retry.
        options = f"directConnection=true&retryWrites=false&retryReads=false&timeoutMS={node.timeout * 1000:.0f}"
        concerns = f"w={node.settings['w']}&readConcernLevel={node.settings['read']}"
        self.mongo: MongoClient[Any] = MongoClient(f"mongodb://{node.address}/?{options}&{concerns}")
        self.close = self.mongo.close

    def run(self, method: str, *arguments: object) -> Any:
        try:
            return getattr(self.mongo.test.kv, method)(*arguments)
        except (errors.NotPrimaryError, errors.ServerSelectionTimeoutError) as error:
            # NotPrimaryError also covers InterruptedDueToReplStateChange, after which a write may stay. 10107 is NotWritablePrimary.
            if isinstance(error, errors.ServerSelectionTimeoutError) or dict(error.details).get("code") == 10107:
                raise Fail(error) from error
            raise

    def read(self, key: str) -> Any:
        return (self.run("find_one", {"_id": key}) or {}).get("value")
    def write(self, key: str, value: str) -> None:
        self.run("replace_one", {"_id": key}, {"value": value}, True)
    def cas(self, key: str, expected: str, value: str) -> bool:
        return bool(self.run("replace_one", {"_id": key, "value": expected}, {"value": value}).matched_count)
    def delete(self, key: str) -> None:
        self.run("delete_one", {"_id": key})
    def status(self) -> dict[str, object]:
        status = self.mongo.admin.command("replSetGetStatus")
        return {"role": "leader" if status["myState"] == 1 else "follower", "term": status["term"]}

serve(Client)
