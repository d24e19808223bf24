"""Three SQL servers as real processes: concurrent statements, and kills under load."""

import collections
import contextlib
import http.client
import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from sql_client import EARLIEST, SqlServer, query_id
from support import Server, klamm, write

from check import check, equal, main, true, until
from harness.broker import free_port

KEYS = 24
#: Bounds the load, however long the check takes.
BATCHES_MAX = 20_000


@contextlib.contextmanager
def cluster():
    """Three servers with standbys and exactly-once, on a broker that allows short sessions."""
    port, controller = free_port(), free_port()
    file = write(f"broker-{port}.properties", {
        "node.id": 1, "process.roles": "broker,controller", "log.dirs": f"broker-{port}", "controller.listener.names": "CONTROLLER",
        "listeners": f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}", "controller.quorum.voters": f"1@127.0.0.1:{controller}",
        "offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 1, "transaction.state.log.replication.factor": 1,
        "transaction.state.log.min.isr": 1, "transaction.state.log.num.partitions": 1,
        "group.streams.min.session.timeout.ms": 2_000, "group.streams.min.heartbeat.interval.ms": 200})
    klamm("storage", "format", "--config", file, "--cluster-id", "sql")
    properties = {"ksql.service.id": "three_", "ksql.streams.processing.guarantee": "exactly_once_v2", "ksql.streams.num.standby.replicas": 1,
                  "ksql.streams.session.timeout.ms": 6_000, "ksql.streams.heartbeat.interval.ms": 500, "klamm.sql.pull.timeout.ms": 100_000}
    with Server("serve", "--config", file), ThreadPoolExecutor(3) as pool:
        servers = list(pool.map(lambda _: SqlServer(f"127.0.0.1:{port}", properties), range(3)))
        try:
            yield servers
        finally:
            for server in servers:
                server.kill()


@check("concurrent-statements", 240)
def concurrent_statements():
    """Of the statements that create the same name at once, exactly one succeeds, and all servers have that one."""
    def create(server, number, column):
        return server.send("/ksql", {"ksql": f"CREATE TYPE t{number} AS STRUCT<{column} INT>;"})

    with cluster() as servers, ThreadPoolExecutor(12) as pool:
        attempts = {(number, f"C{index}"): pool.submit(create, server, number, f"C{index}")
                    for number in range(20) for index, server in enumerate(servers)}
        equal(collections.Counter(it.result().status for it in attempts.values()), {200: 20, 400: 40}, "the statuses")
        winners = {f"T{number}": column for (number, column), it in attempts.items() if it.result().status == 200}
        for server in servers:
            types = server.run("SHOW TYPES;")[0]["types"]
            equal({name: it["fields"][0]["name"] for name, it in types.items()}, winners, "the types")


class Load(threading.Thread):
    """Produces one record for each key at a time, and reads one key through a server that is up."""

    def __init__(self, servers):
        super().__init__(daemon=True)
        self.up, self.lock, self.batches, self.is_done, self.failure = list(servers), threading.Lock(), 0, False, None
        self.seconds = []

    def run(self):
        try:
            for turn in itertools.takewhile(lambda _: not self.is_done, range(BATCHES_MAX)):
                with self.lock:
                    self.step(self.up[turn % len(self.up)], turn % KEYS)
                time.sleep(0.05)
        except Exception as error:  # pylint: disable=broad-except
            self.failure = error

    def step(self, server, key):
        acks = server.insert("events", [{"account": account, "amount": account} for account in range(KEYS)])
        equal([it["status"] for it in acks], ["ok"] * KEYS, "the acknowledgements")
        self.batches += 1
        began = time.monotonic()
        for count, total in server.rows(f"SELECT n, total FROM balances WHERE account = {key};"):
            true(count <= self.batches and total == count * key, f"account {key} has {count} and {total} after {self.batches} records")
        self.seconds.append(time.monotonic() - began)

    def advance(self, batches):
        goal = self.batches + batches
        until(lambda: self.failure or self.batches >= goal, "the load continues", 200)
        if self.failure:
            raise self.failure


def shares(server, query):
    """The live servers that have work of a query, and its standbys."""
    hosts = server.send("/clusterStatus").json()["clusterStatus"].values()
    parts = [it["activeStandbyPerQuery"].get(query, {}) for it in hosts if it["hostAlive"]]
    return sum(1 for it in parts if it.get("activePartitions")), sum(len(it.get("standByPartitions", [])) for it in parts)


@check("kills-under-load", 900)
def kills_under_load():
    """Each server is killed in turn. No pull query fails, and each record counts exactly once."""
    with cluster() as servers:
        query = query_id(servers[0].run(
            "CREATE STREAM events (account INT, amount INT) WITH (KAFKA_TOPIC='events', VALUE_FORMAT='JSON', PARTITIONS=6);"
            "CREATE STREAM copies AS SELECT * FROM events;"
            "CREATE TABLE balances AS SELECT account, COUNT(*) AS n, SUM(amount) AS total FROM events GROUP BY account;", EARLIEST))
        load = Load(servers)
        load.start()
        for index in range(3):
            witness = servers[(index + 1) % 3]
            until(lambda: shares(witness, query) == (3, 6), "three servers with work, and a standby for each partition", 200, 0.5)
            load.advance(KEYS)
            with load.lock:
                load.up.remove(servers[index])
            servers[index].kill()
            load.advance(KEYS)
            until(lambda: witness.queries()[query]["statusCount"] == {"RUNNING": 2}, "the others take over", 200, 0.5)
            load.advance(KEYS)
            servers[index] = servers[index].again()
            with load.lock:
                load.up.append(servers[index])
        load.advance(KEYS)
        load.is_done = True
        load.join()
        for server in servers:
            server.await_rows("SELECT * FROM balances;", [[key, load.batches, load.batches * key] for key in range(KEYS)])
        servers[0].await_rows("SELECT COUNT(*) FROM copies;", [[load.batches * KEYS]])
        return f"{load.batches * KEYS} records; {len(load.seconds)} pull queries, the slowest in {max(load.seconds):.2f} s"


@check("push-queries-during-failover", 400)
def push_queries_during_failover():
    """Push queries on a surviving server get each row once. Those on the killed one break, and do not look complete."""
    text, half = f"SELECT id FROM copies EMIT CHANGES LIMIT {2 * KEYS};", [{"id": key, "v": 0} for key in range(KEYS)]
    with cluster() as (doomed, survivor, _), contextlib.ExitStack() as stack:
        query = query_id(doomed.run("CREATE STREAM events (id INT KEY, v INT) WITH (KAFKA_TOPIC='events', VALUE_FORMAT='JSON', PARTITIONS=6);"
                                    "CREATE STREAM copies AS SELECT * FROM events;", EARLIEST))
        until(lambda: shares(survivor, query)[0] == 3, "three servers with work", 200, 0.5)
        streams = [stack.enter_context(server.push(text, EARLIEST)) for server in (doomed, survivor)]
        sockets = [server.websocket(text, EARLIEST) for server in (doomed, survivor)]
        survivor.insert("events", half)
        for stream, messages in zip(streams, sockets):
            equal(sorted(stream.take(1 + KEYS)[1:]), [[key] for key in range(KEYS)], "/query-stream before the failover")
            equal(len(list(itertools.islice(messages, 1 + KEYS))), 1 + KEYS, "/ws/query before the failover")

        doomed.kill()
        survivor.insert("events", [{**row, "id": row["id"] + KEYS} for row in half])
        expected = [[KEYS + key] for key in range(KEYS)]
        equal(sorted(streams[1].take(KEYS + 1)), expected, "/query-stream")
        equal(sorted(message["row"]["columns"] for message in sockets[1]), expected, "/ws/query")
        for finish in (streams[0].response.read, lambda: list(sockets[0])):
            with contextlib.suppress(http.client.IncompleteRead, ConnectionError):
                raise AssertionError(f"a query of the killed server ended normally: {finish()}")


if __name__ == "__main__":
    main("SQL servers", "")
