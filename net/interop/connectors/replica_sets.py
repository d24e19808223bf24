"""A real replica set of MongoDB, and a document with all its types."""

import datetime
import importlib
import os
from typing import Any

from connectors import until
from pipelines import use_packages
from servers import HOST, Process, conda


def module(name: str) -> Any:
    """A module of PyMongo."""
    use_packages("pymongo", "pymongo==4.*")
    return importlib.import_module(name)


class Mongod(Process):
    """One member."""

    def __init__(self, *arguments: str) -> None:
        super().__init__()
        os.makedirs(self.data)
        self.client = module("pymongo").MongoClient(HOST, self.port, directConnection=True)
        self.command = [f"{conda('mongodb', 'mongodb')}/bin/mongod", "--dbpath", self.data, "--bind_ip", HOST, "--port", str(self.port),
                        "--nounixsocket", "--wiredTigerCacheSizeGB", "0.5", *arguments]
        self.start()

    def is_ready(self) -> bool:
        return "Waiting for connections" in self.log()


class ReplicaSet:
    """Members that have elected a primary. `arguments` are further options of each."""

    def __init__(self, size: int = 1, *arguments: str) -> None:
        self.members = [Mongod("--replSet", "rs", *arguments) for _ in range(size)]
        hosts = [f"{HOST}:{member.port}" for member in self.members]
        members = [{"_id": index, "host": host} for index, host in enumerate(hosts)]
        self.members[0].client.admin.command("replSetInitiate", {"_id": "rs", "members": members, "settings": {"electionTimeoutMillis": 3_000}})
        self.uri = f"mongodb://{','.join(hosts)}/?replicaSet=rs"
        self.client = module("pymongo").MongoClient(self.uri, w="majority")
        until(lambda: self.client.admin.command("hello")["isWritablePrimary"], "a primary is elected")

    def primary(self) -> Mongod:
        """The present one."""
        return next(member for member in self.members if self.client.admin.command("hello")["me"].endswith(f":{member.port}"))


def all_types() -> dict[str, Any]:
    """Fields with each type that is not deprecated, and their extreme values."""
    bson = module("bson")
    return {"int": -2**31, "long": bson.Int64(2**63 - 1), "small": bson.Int64(1), "doubles": [0.1, 1e7, -0.0, 1e-5, float("inf")], "flag": True,
            "text": "\"\\\n\x7fä e\u0301 ー 😀 NaN", "none": None, "decimal": bson.Decimal128("-1.50"), "bytes": b"\0\xff", "empty": [],
            "oid": bson.ObjectId("0123456789abcdef01234567"), "time": bson.Timestamp(5, 6), "pattern": bson.Regex("a.", "i"),
            "dates": [datetime.datetime(2024, 2, 29, 1, 2, 3, 120_000), datetime.datetime(1969, 1, 1)],
            "nested": {"list": [{"a": 1}, {"a": 2, "b": "x"}]}}
