"""`klamm doctor` names the cause of staged incidents, and the console's overview agrees."""

import json
import signal
import subprocess

from support import PROGRAM, WORK, Platform, Server, klamm, write

from check import AT_EXIT, check, equal, main, true, until
from servers import Certificates, free_port
from visitors import administrator, console


def diagnose(bootstrap, expected, *options):
    """Waits until each check has a finding with its text."""
    found = {}

    def is_complete():
        done = klamm("doctor", "-b", bootstrap, "-o", "json", *options, code=None)
        found.clear()
        for finding in json.loads(done.stdout)["findings"] if done.returncode == 3 else []:
            found[finding["check"]] = found.get(finding["check"], "") + finding["what"] + finding["next"]
        return all(text in found.get(name, "") for name, text in expected.items())

    try:
        until(is_complete, "the findings", 150, 1)
    except AssertionError as error:
        raise AssertionError(f"expected {expected}, found {found}") from error
    return found


def start(*command, **options):
    process = subprocess.Popen(command, **{"stdin": subprocess.PIPE, "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL, **options})
    AT_EXIT.callback(process.kill)
    return process


@check("groups-transactions-and-tasks", 400)
def clients():
    with Platform("connect", "sql", arguments=["--allow-directory", "."]) as platform:
        cluster = ("-b", platform.bootstrap)
        for topic in ("idle", "expired", "blocked", "hung"):
            klamm("produce", topic, *cluster, text="x\n" * 20)
            klamm("consume", topic, "-g", topic, "-s", "-n", "5", *cluster)
        loader = start(PROGRAM, "produce", "blocked", "--transactional-id", "loader", "--transaction-timeout-ms", "600000", *cluster)
        loader.stdin.write(b"x\n" * 20)
        loader.stdin.flush()
        start(PROGRAM, "consume", "blocked", "-g", "blocked", "--read-committed", *cluster)
        offsets = write("offsets.json", '{"version": 1, "partitions": [{"topic": "expired", "partition": 0, "offset": 15}]}')
        klamm("kafka-delete-records", "--bootstrap-server", platform.bootstrap, "--offset-json-file", offsets)
        klamm("connect", "create", write("copy.properties", {"connector.class": "FileStreamSink", "topics": "idle", "file": f"{WORK}/out"}), *cluster)
        klamm("config", "set", "broker", "default", f"klamm.services=registry=http://127.0.0.1:{free_port()}", *cluster)
        klamm("topic", "create", "small", "-c", "max.message.bytes=100", *cluster)
        klamm("sql", "-e", "CREATE STREAM a (v STRING) WITH (KAFKA_TOPIC='a', VALUE_FORMAT='JSON', PARTITIONS=1); CREATE STREAM b WITH "
              f"(KAFKA_TOPIC='small') AS SELECT * FROM a; INSERT INTO a VALUES ('{bytes(range(250)).hex()}');", *cluster)

        hung = start(PROGRAM, "consume", "hung", "-g", "hung", *cluster, stdout=subprocess.PIPE)
        hung.stdout.readline()
        hung.send_signal(signal.SIGSTOP)
        klamm("produce", "hung", *cluster, text="x\n" * 20)
        diagnose(platform.bootstrap, {"group-stuck": "hung-0", "group-empty": "idle is 15 records behind", "group-lost-records": "expired-0",
                                      "task-failed": "VALUE_CONVERTER", "service-down": "schema registry"})
        diagnose(platform.bootstrap, {"query-failed": "CSAS_B"}, "--watch", "0")
        diagnose(platform.bootstrap, {"transaction-open": "loader", "group-blocked": "blocked-0"})
        with console(platform.bootstrap) as server:
            overview = administrator(server).text("/")
        true("Transaction loader has been open" in overview and "Connector copy has failed" in overview, "the overview")


@check("brokers-and-settings", 400)
def brokers():
    with Server("serve", "--nodes", "3", "--listen", "127.0.0.1:0", "--data", "three") as nodes:
        first = nodes.ready["nodes"][0]["address"]
        klamm("topic", "create", "safe", "-b", first)
        equal(klamm("doctor", "-b", first, code=None).stdout, "Nothing is wrong with 1 topic and 0 groups.\n", "a new cluster")
        klamm("topic", "create", "single", "-p", "3", "-r", "1", "-b", first)
        klamm("topic", "create", "risky", "-c", "min.insync.replicas=3", "-c", "unclean.leader.election.enable=true", "-b", first)
        equal(len(diagnose(first, {"one-replica": "single", "min-isr-high": "risky", "unclean-election": "risky"})), 3, "the findings")
        klamm("cluster", "kill", "3", "--data", "three")
        diagnose(first, {"broker-down": "Start broker 3", "offline": "single", "under-replicated": "Broker 3 is behind"})
        klamm("cluster", "kill", "2", "--data", "three")
        diagnose(first, {"no-controller": "majority"})


@check("an-expiring-certificate", 200)
def certificate():
    files, address = Certificates(), f"127.0.0.1:{free_port()}"
    with open(files.key, encoding="ascii") as key, open(files.certificate, encoding="ascii") as chain:
        store = write("broker.pem", key.read() + chain.read())
    trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": files.ca}
    settings = {"listeners": f"SSL://{address}", "ssl.keystore.type": "PEM", "ssl.keystore.location": store, "log.dirs": f"{WORK}/tls",
                "inter.broker.listener.name": "SSL", **trust}
    with Server("serve", "--config", write("tls.properties", settings)):
        diagnose(address, {"certificate": "CN=localhost"}, "--command-config", write("client.properties", {"security.protocol": "SSL", **trust}))


if __name__ == "__main__":
    main("klamm doctor", "")
