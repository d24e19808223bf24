"""`klamm cluster balance` on real brokers: growing and shrinking under load, interruptions, disks, and Apache Kafka."""

import math
import signal
import subprocess

from brokers import Brokers, Load, counts
from support import PROGRAM, SECONDS_MAX

from check import Skip, check, equal, main, true, until
from harness import install

SMALL = {"default.replication.factor": 1, "min.insync.replicas": 1}


def is_balanced(placement, brokers):
    """Whether replicas and leaders are within 10 % of the mean."""
    return all(abs(count - sum(it) / len(it)) <= sum(it) / len(it) / 10 for it in counts(placement, brokers) for count in it)


def moved(before, after, sizes):
    """The bytes of the replicas that are new."""
    return sum(size * len(set(after[name][1]) - set(before[name][1])) for name, size in sizes.items())


def settled(cluster, brokers):
    """The placement, once it is balanced over exactly these brokers."""
    def look():
        placement = cluster.placement()
        is_confined = all(set(replicas) <= set(brokers) and len(replicas) == 3 for _, replicas in placement.values())
        return placement if is_confined and is_balanced(placement, brokers) else None
    return until(look, "replicas and leaders within 10 % of the mean")


@check("grow-and-shrink", 600)
def grow_and_shrink():
    """Three brokers grow to five and shrink to three under load."""
    with Brokers(3) as cluster:
        cluster.fill("orders", 30, 3, 150)
        cluster.fill("payments", 20, 3, 50)
        with Load(cluster, "orders") as load:
            cluster.add(2)
            three, sizes = cluster.placement(), cluster.sizes()
            cluster.balance("--fill 4,5 --execute --throttle 20000000")
            five = settled(cluster, range(1, 6))
            # Each new broker needs 90 % of the mean. The cheapest way is the smallest partitions, the empty one of the balancer included.
            needed = math.ceil(0.9 * len(five) * 3 / 5)
            growing = moved(three, five, sizes) / (2 * sum(sorted([0, *sizes.values()])[:needed]))
            equal(cluster.balance()["moves"], [], "a second plan")
            sizes = cluster.sizes()
            cluster.balance("--drain 4,5 --execute --throttle 20000000")
            end = settled(cluster, range(1, 4))
            shrinking = moved(five, end, sizes) / sum(size * len({4, 5} & set(five[name][1])) for name, size in sizes.items())
            for node in cluster.nodes[3:]:
                equal(node.stop(), 0, "the exit code of a drained broker")
            records = load.verify()
        true(max(growing, shrinking) <= 1.2, f"{growing:.2f} and {shrinking:.2f} times the minimum data were moved")
        return (f"{records} records kept; replicas and leaders {counts(five, range(1, 6))}, then {counts(end, range(1, 4))}; "
                f"{growing:.2f} and {shrinking:.2f} times the minimum data")


@check("plan-and-execute-short", 180)
def plan_and_execute():
    """A plan changes nothing without --execute, and impossible ones name their partitions."""
    with Brokers(1, SMALL) as cluster:
        cluster.fill("orders", 6, 1, 5)
        cluster.add(1)
        before, text = cluster.placement(), cluster.klamm("cluster balance").stdout
        for expected in ("6 -> 3", "3 replicas to copy", "the range for replicas", "--execute"):
            true(expected in text, f"{expected!r} is not in {text}")
        error = cluster.klamm("cluster balance --topic orders -r 3 --execute", code=1).stderr
        true("too few brokers for replication factor 3; available: 1,2 (orders-0, " in error, error)
        true("broker 9 does not exist" in cluster.klamm("cluster balance --drain 9 --execute", code=2).stderr, "an unknown broker")
        equal(cluster.placement(), before, "the placement after plans that did not run")
        cluster.balance("--topic orders -r 2 --execute --throttle 1000000")
        until(lambda: counts(cluster.placement(), range(1, 3))[0] == [7, 7], "two replicas of each partition")
        cluster.await_throttles([])
        error = cluster.klamm("cluster balance --drain 2 --execute", code=1).stderr
        true("too few brokers for replication factor 2; available: 1 (orders-0, " in error, error)


def start_slowly(cluster, options):
    """Starts a plan that takes minutes, and returns when it copies."""
    command = [PROGRAM, "cluster", "balance", *options.split(), "--execute", "--throttle", "1000", "-b", cluster.bootstrap]
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
    try:
        until(lambda: any(len(it) == 2 for name, (_, it) in cluster.placement().items() if name[0] == "orders"), "a move", SECONDS_MAX, 0.3)
    except BaseException:
        process.kill()
        raise
    return process


@check("interruptions", 400)
def interruptions():
    """Ctrl-C and --stop; kill -9 and resuming. Throttles of others remain, and the balancer's own are removed."""
    with Brokers(2, {**SMALL, "replica.fetch.max.bytes": 20000, "replica.fetch.response.max.bytes": 20000}) as cluster:
        cluster.fill("orders", 4, 1, 1000)
        alter = "kafka-configs --alter --entity-type"
        cluster.klamm(f"{alter} topics --entity-name orders --add-config follower.replication.throttled.replicas=0:9")
        cluster.klamm(f"{alter} brokers --entity-name 2 --add-config follower.replication.throttled.rate=123456")
        foreign = ["follower.replication.throttled.rate=123456", "follower.replication.throttled.replicas=0:9"]
        cluster.await_throttles(foreign)
        before = cluster.placement()
        process = start_slowly(cluster, "--drain 2")
        process.send_signal(signal.SIGINT)
        error = process.communicate(timeout=SECONDS_MAX)[1]
        true(process.returncode == 130 and "--execute` resumes the plan" in error, error)
        true("has not ended" in cluster.klamm("cluster balance").stderr, "a dry run mentions the plan")
        equal(cluster.balance("--stop")["cancelled"], 2, "the cancelled moves")
        until(lambda: before.items() <= cluster.placement().items(), "the placement from before")
        cluster.await_throttles(foreign)
        equal(cluster.settings("cordoned"), [], "the cordons after a stop")
        process = start_slowly(cluster, "--drain 2")
        process.kill()
        process.communicate()
        # The operator lifts the limits by hand. These rates are no longer the balancer's.
        for broker, side in ((1, "follower"), (2, "leader")):
            cluster.klamm(f"{alter} brokers --entity-name {broker} --add-config {side}.replication.throttled.rate=50000000")
        true("resuming the plan" in cluster.klamm("cluster balance --drain 2 --execute").stderr, "the plan is resumed")
        until(lambda: counts(cluster.placement(), range(1, 3))[0] == [5, 0], "an empty broker")
        cluster.await_throttles(sorted(foreign + [f"{side}.replication.throttled.rate=50000000" for side in ("follower", "leader")]))
        equal(cluster.settings("cordoned"), ["cordoned.log.dirs=*"], "the cordons after a drain")


@check("disks", 300)
def disks():
    """A log directory is drained, and filled again once it is uncordoned."""
    with Brokers(1, SMALL) as cluster:
        cluster.fill("orders", 8, 1, 4000)
        drained = f"{cluster.nodes[0].data}-more"
        equal(len(cluster.balance(f"--drain-disk 1:{drained} --execute --throttle 100000000")["disk_moves"]) >= 4, True, "moves")
        until(lambda: not cluster.balance(f"--drain-disk 1:{drained}")["disk_moves"], "an empty directory")
        cluster.await_throttles([])
        cluster.klamm("kafka-configs --alter --entity-type brokers --entity-name 1 --delete-config cordoned.log.dirs")
        moves = until(lambda: cluster.balance("--execute")["disk_moves"], "moves to the empty directory")
        equal({it["to"] for it in moves}, {drained}, "their destination")
        equal(cluster.klamm("consume orders -s -e").stdout.count("\n"), 32000, "the records")


@check("apache-kafka", 900)
def apache_kafka():
    """Two brokers of Apache Kafka: the second is drained with a throttle and a cordon, and filled again."""
    try:
        jars = install.kafka()
    except install.Missing as error:
        raise Skip(str(error)) from error
    with Brokers(2, {**SMALL, "log.cleaner.dedupe.buffer.size": 16777216}, jars) as cluster:
        cluster.fill("orders", 8, 1, 20)
        with Load(cluster, "orders") as load:
            cluster.balance("--drain 2 --execute --throttle 5000000")
            until(lambda: counts(cluster.placement(), range(1, 3))[0] == [9, 0], "an empty broker")
            equal(cluster.settings("cordoned"), ["cordoned.log.dirs=*"], "the cordons")
            cluster.balance("--fill 2 --execute --throttle 5000000")
            until(lambda: min(min(it) for it in counts(cluster.placement(), range(1, 3))) >= 4, "a balanced cluster")
            records = load.verify()
        cluster.await_throttles([])
        equal(cluster.settings("cordoned"), [], "the cordons")
        return f"{records} records kept"


if __name__ == "__main__":
    main("klamm cluster balance", "")
