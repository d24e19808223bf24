"""The SQL server on a cluster with SASL and ACLs: every request has the permissions of its caller."""

import contextlib
import json

from sql_client import EARLIEST, SqlServer, query_id
from support import Server, klamm, write

from check import check, equal, main, true, until
from harness.broker import free_port

MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"


def credentials(user):
    return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
            "sasl.jaas.config": f'{MODULE} username="{user}" password="{user}-secret";'}


@contextlib.contextmanager
def secured():
    """A broker with PLAIN and ACLs. Yields its address, and a function that grants or revokes a permission."""
    port, controller = free_port(), free_port()
    users = " ".join(f'user_{user}="{user}-secret"' for user in ("admin", "sql", "alice", "bob"))
    file = write("secured.properties", {
        "node.id": 1, "process.roles": "broker,controller", "log.dirs": "secured", "controller.listener.names": "CONTROLLER",
        "listeners": f"CLIENTS://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}", "inter.broker.listener.name": "CLIENTS",
        "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        "controller.quorum.voters": f"1@127.0.0.1:{controller}", "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
        **{f"listener.name.{it}.plain.sasl.jaas.config": f'{MODULE} username="admin" password="admin-secret" {users};'
           for it in ("clients", "controller")},
        "super.users": "User:admin", "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 1,
    })
    klamm("storage", "format", "--config", file, "--cluster-id", "secured")
    bootstrap, admin = f"127.0.0.1:{port}", write("admin.properties", credentials("admin"))

    def acl(verb, user, operation, resource, *options):
        klamm("acl", "add", verb, f"User:{user}", operation, resource, *options, "-b", bootstrap, "--command-config", admin)

    with Server("serve", "--config", file):
        yield bootstrap, acl


@check("acls-short", 240)
def acls():
    """Alice may use the topics `shop-*`. Bob may only describe them, and has topics `bob-*` of his own."""
    with secured() as (bootstrap, acl):
        # The permissions that the manual lists for the server.
        for resource in ("topic:_confluent-ksql-safe_", "group:_confluent-ksql-safe_", "topic:safe_ksql_processing_log", "topic:shop-"):
            acl("allow", "sql", "all", resource, "--prefixed")
        acl("allow", "alice", "all", "topic:shop-", "--prefixed")
        acl("allow", "bob", "describe", "topic:shop-", "--prefixed")
        acl("allow", "bob", "all", "topic:bob-", "--prefixed")
        acl("allow", "bob", "create", "topic:only-create")
        acl("allow", "bob", "describe", "topic:only-create")
        acl("allow", "sql", "all", "topic:only-create")
        properties = {**credentials("sql"), "ksql.service.id": "safe_", "ksql.authorization.cache.expiry.time.secs": 1}
        with SqlServer(bootstrap, properties) as one, SqlServer(bootstrap, properties) as two:
            admin, alice, bob = one.user("admin"), one.user("alice"), one.user("bob")
            one.send("/ksql", {"ksql": "SHOW STREAMS;"}, 401)
            one.user("alice", "wrong").fails(40100, "SHOW STREAMS;")
            query = query_id(alice.run(
                "CREATE STREAM orders (k STRING KEY, v INT) WITH (KAFKA_TOPIC='shop-orders', VALUE_FORMAT='JSON', PARTITIONS=4);"
                "CREATE TABLE totals WITH (KAFKA_TOPIC='shop-totals') AS SELECT k, SUM(v) AS total FROM orders GROUP BY k;"))
            alice.insert("orders", [{"k": key, "v": 1} for key in "abcdefgh"])
            for server in (one, two):
                server.user("alice").await_rows("SELECT * FROM totals;", [[key, 1] for key in "abcdefgh"])
            bob.run("CREATE STREAM own (k STRING KEY, v INT) WITH (KAFKA_TOPIC='bob-own', VALUE_FORMAT='JSON', PARTITIONS=4);")

            before = admin.topics()
            for statement in (
                    "CREATE STREAM again (v INT) WITH (KAFKA_TOPIC='shop-orders', VALUE_FORMAT='JSON');",
                    "CREATE STREAM hidden (v INT) WITH (KAFKA_TOPIC='elsewhere', VALUE_FORMAT='JSON', PARTITIONS=1);",
                    "CREATE STREAM copy WITH (KAFKA_TOPIC='bob-copy') AS SELECT * FROM orders;",
                    "CREATE STREAM copy WITH (KAFKA_TOPIC='shop-copy') AS SELECT * FROM own;",
                    "CREATE STREAM copy WITH (KAFKA_TOPIC='only-create') AS SELECT * FROM own;",
                    "CREATE STREAM copy WITH (KAFKA_TOPIC='bob-copy') AS SELECT * FROM own JOIN totals ON own.k = totals.k;",
                    "INSERT INTO orders SELECT * FROM own;", "INSERT INTO own SELECT * FROM orders;", "INSERT INTO orders VALUES ('a', 1);",
                    f"TERMINATE {query};", "PAUSE ALL;", "DROP TABLE totals;", "ALTER STREAM orders ADD COLUMN w INT;",
                    "ALTER SYSTEM 'auto.offset.reset'='earliest';", "SHOW CONNECTORS;"):
                bob.fails(40300, statement)
            for statement in ("SELECT * FROM totals WHERE k = 'a';", "SELECT * FROM orders;", "SELECT * FROM orders EMIT CHANGES;",
                              "PRINT 'shop-orders';", "PRINT '_confluent-ksql-safe__command_topic';"):
                bob.fails(40300, statement, "/query-stream")
            bob.send("/inserts-stream", b'{"target": "orders"}\n{"k": "a", "v": 1}', 403)
            bob.send("/ksql/terminate", {}, 403)
            group = alice.queries()[query]["consumerGroup"]
            bob.send(f"/klamm/state?application={group}", {"store": "aggregate", "partition": 0}, 403)
            until(lambda: admin.topics() == before, "rejected statements leave no topic")
            equal(bob.topics(), ["bob-own", "shop-orders", "shop-totals"], "the topics that Bob sees")
            equal(alice.rows("SELECT COUNT(*) FROM orders;"), [[8]], "Bob has written nothing")

            with alice.push("SELECT v FROM orders EMIT CHANGES;", EARLIEST) as live:
                header, *_ = live.take(9)
                bob.send("/close-query", {"queryId": header["queryId"]}, 403)
                acl("deny", "alice", "read", "topic:shop-", "--prefixed")
                true("AUTHORIZATION" in json.dumps(live.take(1)), "a push query ends when its permission is revoked")
            until(lambda: alice.send("/query", {"ksql": "SELECT * FROM totals;"}).status == 403, "a pull query is refused then too")
            true("-secret" not in one.log() + two.log() + json.dumps(admin.run("SHOW PROPERTIES;")), "no password is shown")
        with SqlServer(bootstrap, {**properties, "klamm.sql.kafka.identity": "server"}) as lent:
            equal(len(lent.rows("SELECT * FROM orders;")), 8, "the server's own permissions")


if __name__ == "__main__":
    main("SQL server with ACLs", "")
