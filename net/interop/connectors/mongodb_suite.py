"""The MongoDB connectors, with real replica sets."""

import functools
import json
import random

from capturing import failure
from connectors import STRING, put, until
from pipelines import PLAIN, contract, dead_letters, example, load, rig
from replica_sets import Mongod, ReplicaSet, all_types, module
from servers import HOST, Certificates
from support import request, write

from check import check, equal, main, true

server = functools.cache(ReplicaSet)
HANDLERS = "com.mongodb.kafka.connect.sink.cdc."


def capture(name, of):
    return {**example("mongodb"), **PLAIN, "mongodb.connection.string": of.uri, "topic.prefix": name, "collection.include.list": f"{name}.items"}


def sink(name, of, topic):
    return {**example("mongodb", 1), **PLAIN, "connection.uri": of.uri, "database": name, "collection": "copy", "topics": topic}


def plain_sink(name):
    return {**sink(name, server(), name), "change.data.capture.handler": ""}


def stored(collection):
    return sorted(module("bson").encode(document) for document in collection.find())


@check("every-type-is-copied-short", limit=600)
def types():
    official = {"connector.class": "MongoSource", "connection.uri": server().uri, "database": "own", "collection": "items", "topic.prefix": "own",
                "startup.mode": "copy_existing"}
    strings = {"key.converter": STRING, "value.converter": STRING, "change.data.capture.handler": HANDLERS + "mongodb.ChangeStreamHandler"}
    for name, source, keys in (("types", {**capture("types", server()), "capture.mode": "change_streams"}, {}), ("own", official, strings)):
        database = server().client[name]
        database.items.insert_many([{"_id": key, **all_types(), "nan": float("nan")} for key in (1, "a", {"x": 1}, all_types()["oid"])])
        with rig().connector(name, source), rig().connector(f"{name}-copy", {**sink(name, server(), f"{name}.{name}.items"), **keys}):
            rig().reaches(f"{name}-copy", lambda: stored(database.copy), stored(database.items))
            database.items.update_one({"_id": 1}, {"$set": {"nested.list.0.a": 7}, "$unset": {"text": ""}})
            database.items.update_one({"_id": "a"}, [{"$set": {"doubles": {"$slice": ["$doubles", 4]}}}])
            database.items.delete_one({"_id": {"x": 1}})
            rig().reaches(f"{name}-copy", lambda: stored(database.copy), stored(database.items))


@check("refused-documents-are-dead-letters-short")
def refused():
    copy = server().client.strict.create_collection("copy", validator={"n": {"$gte": 0}})
    rig().produce("strict", [({"_id": 1}, {"n": 1}), ({"_id": 2}, {"n": -1}), ({"_id": 3}, {"n": 3}), ({"_id": 4}, 5), ({"_id": 1}, None),
                             ({"_id": {"$gt": 0}}, None), ({"_id": 3}, {"$unset": {"n": 1}}), ({"_id": 5}, {"n": 5})])
    keys = {"document.id.strategy": "ProvidedInKeyStrategy", "delete.on.null.values": "true", **dead_letters("strict")}
    with rig().connector("strict", {**plain_sink("strict"), **keys}):
        rig().reaches("strict", lambda: list(copy.find()), [{"_id": 3, "n": 3}, {"_id": 5, "n": 5}])
        rig().reaches("strict", lambda: [letter["key"]["_id"] for letter in rig().events("strict-dead")], [2, 4, {"$gt": 0}, 3])


@check("contract-short")
def model():
    server().client.db.create_collection("items", validator={"number": {"$not": {"$mod": [11, 3]}}})
    contract("mongodb", server().uri)


@check("crashes-and-an-election", limit=600)
def crashes():
    own, choices = ReplicaSet(3), random.Random(1)
    database = own.client.crashes
    database.items.insert_many({"_id": key, "n": -1} for key in range(3_000))
    written = []

    def step(number):
        database.items.delete_one({"_id": choices.randrange(3_000)})
        database.items.replace_one({"_id": choices.randrange(3_000)}, {"n": number}, upsert=True)
        written.append(number)

    with rig().connector("crashes", capture("crashes", own)), rig().connector("crashes-copy", sink("crashes", own, "crashes.crashes.items")):
        rig().reaches("crashes", lambda: bool(rig().offset("crashes")))
        with load(step):
            for fault in (rig().crash, own.primary().kill, rig().crash, lambda: None):
                start = len(written) + 100
                rig().reaches("crashes-copy", lambda: database.copy.count_documents({"n": {"$gt": start}}) > 0)
                fault()
        rig().reaches("crashes-copy", lambda: stored(database.copy) == stored(database.items))
    changes = [event["value"] for event in rig().events("crashes.crashes.items") if event["value"] and event["value"]["op"] in "cu"]
    equal([json.loads(change["after"])["n"] for change in changes], written, "each write once, in order")
    for member in own.members:
        member.remove()
    return f"{len(written)} writes"


@check("a-lost-oplog", limit=400)
def lost_oplog():
    own = ReplicaSet(1, "--oplogSize", "1", "--syncdelay", "1")
    own.client.lost.items.insert_one({"_id": 1})
    with rig().connector("lost", capture("lost", own)):
        rig().reaches("lost", lambda: len(rig().events("lost.lost.items")), 1)
        request("PUT", f"{rig().worker.url}/connectors/lost/stop")
        until(lambda: not request("GET", f"{rig().worker.url}/connectors/lost/status").json()["tasks"], "it has stopped")
        own.client.lost.items.insert_one({"_id": 2})
        end = own.client.admin.command("ping")["operationTime"].time + 2
        with load(lambda number: own.client.lost.other.replace_one({}, {"text": str(number % 10) * 500_000}, upsert=True), pause=0.1):
            until(lambda: own.client.local["oplog.rs"].find_one()["ts"].time > end, "the oplog is truncated", pause=1, seconds=200)
        request("PUT", f"{rig().worker.url}/connectors/lost/resume")
        true("when_needed" in failure(rig().worker.url, "lost"), "the trace has no advice")
        put(rig().worker.url, "lost", {**capture("lost", own), "snapshot.mode": "when_needed"})
        until(lambda: [event["key"]["id"] for event in rig().events("lost.lost.items")] == ["1", "1", "2"], "a new snapshot", pause=0.5)


@check("tls-and-logins", limit=300)
def secure():
    files = Certificates()
    with open(files.certificate, encoding="utf-8") as certificate, open(files.key, encoding="utf-8") as key:
        both = write("mongod.pem", certificate.read() + key.read())
    tls = ["--tlsMode", "allowTLS", "--tlsCertificateKeyFile", both, "--tlsCAFile", files.ca, "--tlsAllowConnectionsWithoutCertificates"]
    with Mongod("--auth", *tls) as alone:
        alone.client.admin.command("createUser", "u", pwd="pw4711", roles=["root"])
        uri = f"mongodb://u:pw4711@{HOST}:{alone.port}/?serverSelectionTimeoutMS=3000&tls=true"
        trusted = f"{uri}&tlsCAFile={files.ca}"
        for wrong, reason in ((uri, "UnknownIssuer"), (trusted.replace("4711", ""), "Authentication failed"),
                              (f"{uri}&tlsCAFile={alone.adopt(files.ca)}", "klamm.allowed.directories")):
            rig().refuses({**plain_sink("secure"), "connection.uri": wrong}, reason)
        rig().refuses({**capture("secure", server()), "mongodb.connection.string": trusted}, "--replSet")
        rig().produce("secure", [(1, {"n": 1})])
        with rig().connector("secure", {**plain_sink("secure"), "connection.uri": trusted}):
            rig().reaches("secure", lambda: rig().offset("secure"), {"kafka_offset": 1})
    true("pw4711" not in rig().worker.log(), "the password is in the log")


if __name__ == "__main__":
    main("klamm connect", "")
