"""`initiate NAME MEMBERS` forms a replica set, and `add-shard NAME MEMBERS ROUTERS` also makes it a shard. Both may be repeated."""
import sys
from typing import Any

from pymongo import MongoClient


def admin(addresses: str) -> Any:
    client: MongoClient[Any] = MongoClient(addresses.split(",")[0], directConnection=True)
    return client.admin

action, name, members = sys.argv[1:4]
if "setName" not in admin(members).command("hello"):
    hosts = [{"_id": number, "host": host} for number, host in enumerate(members.split(","))]
    # The default is to wait 10 s for a lost primary.
    quick = {"electionTimeoutMillis": 2000, "heartbeatIntervalMillis": 500}
    admin(members).command("replSetInitiate", {"_id": name, "members": hosts, "settings": quick})
if action == "add-shard":
    admin(sys.argv[4]).command("addShard", f"{name}/{members}")
