"""Each function causes a situation, executes the blocks that the pages give for it, and checks their effect.

After each one, the cluster has to be healthy and to hold every acknowledged record, except those whose loss was announced.
"""

import glob
import os
import re
import shutil
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from harness import cross, install
from runbook.machines import Site, until
from runbook.pages import Pages

YES = "yes\n"
ALL_CONFIGS = [f"--config=node{node}.properties" for node in (1, 2, 3)]


def runbook(heading, position=0):
    """A block of the runbook."""
    return "runbook", heading, position


def backup(heading, position=0):
    """A block of the backup page."""
    return "backup", heading, position


def operations(heading, position=0):
    """A block of the operations page."""
    return "operations", heading, position


def replicas_on(site, node):
    """The number of replicas that a broker's disks hold, apart from its metadata log."""
    logs = [name for directory in site.machines[node].directories for name in os.listdir(directory)]
    return sum(1 for name in logs if re.fullmatch(r".+-\d+", name) and name != "__cluster_metadata-0")


def voters(site):
    """The ids of the voters."""
    told = site.klamm("kafka-metadata-quorum", "--bootstrap-server", site.bootstrap(), "--command-config", site.path("admin.properties"),
                      "describe", "--replication")
    return sorted(int(line.split()[0]) for line in told.splitlines() if line.split()[-1] in ("Leader", "Follower"))


def excuse_by_report(site, *options):
    """Allows exactly the loss that `recover-quorum` announces. Returns the report."""
    report = site.json("storage", "recover-quorum", *options, "--dry-run")
    for it in report["partitions"]:
        if it["topic"] == "orders" and it["coverage"] != "intact":
            site.excuse(partition=it["partition"], offset=it["end_offset"] or 0)
    return report


def first_look(site):
    """The commands that change nothing."""
    assert "orders" in site.run(runbook("Runbook", 1))
    # `group list` leaves out brokers that respond slowly.
    until(lambda: "billing" in site.run(operations("Health checks")), "the group is listed")


def broker_restarted(site):
    """A killed broker comes back."""
    site.machines[3].kill()
    site.check()
    site.run(runbook("A broker is down"), 3)


def broker_gone(site):
    """No replica, not even of an internal topic, and no vote stays on a dead node."""
    site.machines[3].kill()
    site.add_broker()
    site.run(operations("Add a broker"), 4)
    site.run(runbook("A broker is down", 1))
    assert [it["id"] for it in site.status()["brokers"]] == [1, 2, 4] and voters(site) == [1, 2]
    assert replicas_on(site, 4) == replicas_on(site, 1)


def disk_failed(site):
    """The new disk has no bootstrap.checkpoint, and the node votes again."""
    site.machines[3].lose()
    site.run(runbook("A disk has failed"), 3)
    assert voters(site) == [1, 2, 3]


def controller_disk_replaced(site):
    """The same by the operations page."""
    site.machines[3].lose()
    site.machines[3].systemctl("start", "klamm")
    site.run(operations("Replace a controller's disk"))
    assert voters(site) == [1, 2, 3]


def records_damaged(site):
    """A flipped bit is found at startup. The replica is copied again, and the records behind it can be rescued."""
    if not shutil.which("jq"):
        raise install.Missing("jq is not installed")
    machine = site.machines[2]
    machine.systemctl("stop", "klamm")
    assert "baseOffset" in site.run(runbook("Records are damaged"), 2)
    os.remove(f"{machine.data}/.kafka_cleanshutdown")
    with open(f"{machine.data}/orders-3/00000000000000000000.log", "r+b") as segment:
        segment.seek(65)
        byte = segment.read(1)[0]
        segment.seek(65)
        segment.write(bytes([byte ^ 1]))
    assert site.attempt("log", "dump", f"{machine.data}/orders-3").returncode == 3
    machine.systemctl("start", "klamm")
    site.settle()
    site.run(runbook("Records are damaged", 1), 2)
    records = site.records()
    assert len(records) > len(set(records)), "no record was rescued"


def disk_full(site):
    """The disk is not really full: this checks what the commands delete, and that the node restarts."""
    data = site.machines[2].data
    os.makedirs(f"{data}/old-0.0123-stray/logs")
    site.run(runbook("A disk is full"), 2)
    assert not glob.glob(f"{data}/*-stray") and not glob.glob(f"{data}/*/*.damaged")
    site.run(runbook("A disk is full", 1))
    assert "86400000" in site.klamm("config", "get", "topic", "orders")


def hanging_transaction(site):
    """Records behind an open transaction become readable once it is aborted."""
    offset = int(site.client("transaction", "admin").communicate(timeout=150)[0])
    blocked = until(lambda: next((value for p, o, value in site.acknowledged if p == 3 and o > offset), None), "a later record")
    assert blocked not in site.records("--read-committed")
    site.run(runbook("A consumer with read_committed stands still"), examples={"4711": str(offset)})
    until(lambda: blocked in site.records("--read-committed"), "the later record is readable")
    assert "never-committed" not in site.records("--read-committed")


def recover_by_steps(site):
    """The procedure for several machines. Returns the report."""
    shutil.rmtree(site.path("shared"), ignore_errors=True)
    site.run_everywhere(runbook("The quorum is lost"))
    assert "Dry run" in site.run(runbook("The quorum is lost", 1))
    report = excuse_by_report(site, "--config=node1.properties", "--from", site.path("shared/recovery"))
    outputs = site.run_everywhere(runbook("The quorum is lost", 2), YES)
    assert all(f"recovery id is {report['recovery_id']}." in output for output in outputs)
    site.run_everywhere(runbook("The quorum is lost", 3))
    site.settle()
    site.run(runbook("The quorum is lost", 4))
    assert voters(site) == [1, 2, 3]
    return report


def quorum_lost(site):
    """Two of three machines are lost with all their disks."""
    for node in (2, 3):
        site.machines[node].kill()
    for node in (2, 3):
        site.machines[node].lose()
    assert recover_by_steps(site)["dynamic_quorum"] == site.dynamic


def quorum_lost_on_one_machine(site):
    """The survivor is another node, and it has crashed, too."""
    for machine in site.machines.values():
        machine.kill()
    for node in (1, 2):
        site.machines[node].lose()
    excuse_by_report(site, *ALL_CONFIGS)
    site.run(runbook("The quorum is lost", 5), text=YES)
    site.start_all()


def broker_ahead_of_the_controller(site):
    """The surviving controller has missed a topic, which only a broker's copy of the metadata has."""
    site.machines[1].systemctl("stop", "klamm")
    site.klamm("topic", "create", "late")
    site.klamm("produce", "late", text="written while node 1 was down\n")
    for node in (2, 3):
        site.machines[node].kill()
    for node in (2, 3):
        site.machines[node].lose(site.machines[node].metadata)
    assert recover_by_steps(site)["metadata"]["node_id"] == 4
    assert "node 1 was down" in site.klamm("consume", "late", "--from-beginning", "--exit-at-end")
    assert not site.excused


def only_a_broker_survives(site):
    """Every controller has lost its metadata disk."""
    for node in (1, 2, 3):
        site.machines[node].kill()
    for node in (1, 2, 3):
        site.machines[node].lose(site.machines[node].metadata)
    assert recover_by_steps(site)["metadata"]["node_id"] == 4
    assert not site.excused
    # An intact partition needs no unclean election.
    for machine in site.machines.values():
        with open(f"{machine.root}/log", encoding="utf-8") as log:
            assert "from outside the ISR" not in log.read(), f"node {machine.node} has logged an unclean election"


def cold_backup(site):
    """Of the stopped cluster, and without the file that the first users came from."""
    site.backed_up = len(site.acknowledged)
    site.stop_all()
    for path in glob.glob(site.path("host*/*/bootstrap.checkpoint")):
        os.remove(path)
    site.run_everywhere(backup("Create a backup"))
    site.start_all()
    assert "covers every node" in site.run(backup("Verify a backup"))


def metadata_from_backup(site):
    """Every metadata disk is lost. The records from after the backup stay."""
    site.stop_all()
    for machine in site.machines.values():
        machine.lose(machine.metadata)
    site.run(runbook("Metadata from a backup"), text=YES)
    site.start_all()


def one_node_restored(site):
    """The old copy neither leads nor makes the others truncate. A partition that only it held waits for the operator."""
    site.klamm("cluster", "reassign", "orders:3", "--to", "3", "--replication-factor", "1", "--wait")
    site.check()
    site.machines[3].lose()
    site.run(backup("Restore one node"), 3)
    until(lambda: (told := site.status()) and told["without_leader"] == 1, "the partition of node 3 has no leader")
    announced = site.run(runbook("A partition has no leader"))
    assert "broker 3" in announced
    site.excuse(site.backed_up, partition=3)
    site.settle()
    site.klamm("cluster", "reassign", "orders:3", "--to", "1,2,3", "--replication-factor", "3", "--wait")
    assert voters(site) == [1, 2, 3]


def restored_voter_does_not_vote(site):
    """Nodes 2 and 3 commit a topic. If the restored node 3 voted for node 1, which lacks it, the topic would be lost."""
    first, second, third = site.machines.values()
    first.systemctl("stop", "klamm")
    site.klamm("topic", "create", "late", "-r", "2")
    second.kill()
    third.lose()
    site.klamm("backup", "restore", "backups/monday", "--config", third.config)
    for machine in (first, third):
        machine.systemctl("start", "--no-block", "klamm")
    # Long enough for several elections. A shorter wait could only miss a bug, not invent one.
    time.sleep(8)
    assert not first.is_ready() and not third.is_ready(), "the restored node has helped to elect a leader"
    site.start_all()
    assert "late" in site.klamm("topic", "list")


def lose_everything(site):
    """What was acknowledged after the backup is announced as lost, and clients are to be restarted."""
    site.stop_load()
    for machine in site.machines.values():
        machine.lose()
    site.excuse(site.backed_up)


def cluster_restored(site):
    """On several machines."""
    lose_everything(site)
    site.run_everywhere(backup("Restore a cluster"))
    site.run_everywhere(backup("Restore a cluster", 1), YES)
    site.start_all()
    site.start_load()


def rolling_backup_restored(site):
    """Parts from different times, restored with one command."""
    site.backed_up = len(site.acknowledged)
    for node in site.machines:
        site.run(backup("Create a backup", 1), node, examples={"safe-to-stop 2": f"safe-to-stop {node}"})
    assert "different times" in site.run(backup("Verify a backup"), examples={"monday": "tuesday"})
    lose_everything(site)
    site.run(backup("Restore a cluster", 2), examples={"monday": "tuesday"})
    site.start_all()
    site.start_load()


def development_cluster_restored(site):
    """The directory of `serve --nodes`."""
    def with_cluster(data, *arguments, text=None):
        serve = [site.binary, "serve", "--nodes", "3", "--listen", "127.0.0.1:0", "--data", site.path(data), "-o", "json"]
        with subprocess.Popen(serve, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as process:
            try:
                address = re.search(r'"address":\s*"([^"]+)"', process.stdout.readline())[1]
                return subprocess.run([site.binary, *arguments, "-b", address], input=text, capture_output=True, text=True, timeout=120, check=True).stdout
            finally:
                process.terminate()
    with_cluster("klamm-data", "produce", "greetings", text="hello\n")
    site.run(backup("Restore a cluster", 3))
    assert with_cluster("restored-data", "consume", "greetings", "--from-beginning", "--exit-at-end") == "hello\n"


def broker_added(site):
    """It gets its share of the replicas."""
    site.add_broker()
    site.run(operations("Add a broker"), 4)
    site.run(operations("Balance partitions"))
    assert replicas_on(site, 4) > 0


def broker_removed(site):
    """Partitions are moved to it, and then all of them away."""
    site.run(operations("A disk that fills up"))
    site.run(operations("Remove a broker"), 4)
    assert [it["id"] for it in site.status()["brokers"]] == [1, 2, 3]


def rolling_restart(site):
    """And the upgrade that follows it."""
    for node in (1, 2, 3):
        site.run(operations("Rolling restart"), node, examples={"safe-to-stop 2": f"safe-to-stop {node}"})
    site.run(operations("Rolling restart", 1))
    site.run(operations("Upgrading"))


def node_user_replaced(site):
    """Controllers elect a leader as a user that only their logs know, and that has ACLs instead of being a super user. Before that
    election, they already refuse the removed user, although bootstrap.checkpoint still has it."""
    site.klamm("user", "add", "newer", text="newer-secret\n")
    site.klamm("acl", "add", "allow", "User:newer", "all", "cluster")
    site.klamm("user", "remove", "node")
    site.klamm("cluster", "safe-to-stop", "1", "--wait", "100")
    site.stop_all()
    site.node_user = "newer"
    for machine in site.machines.values():
        machine.configure()
    first = site.machines[1]
    first.systemctl("start", "--no-block", "klamm")
    ask = ["kafka-metadata-quorum", f"--bootstrap-controller=localhost:{first.controller}", "--command-config=node.properties", "describe", "--status"]
    until(lambda: "invalid credentials" in site.attempt(*ask).stderr, "the removed user is refused")
    site.start_all()


#: Each list runs on a cluster of its own, with these settings.
SCENARIOS = {
    "dynamic voters": ({"dynamic": True}, [
        first_look, node_user_replaced, broker_restarted, disk_failed, records_damaged, disk_full, quorum_lost, controller_disk_replaced,
        hanging_transaction, broker_gone]),
    "backups": ({"several_disks": True}, [
        cold_backup, restored_voter_does_not_vote, metadata_from_backup, one_node_restored, cluster_restored, rolling_backup_restored]),
    "static voters": ({}, [disk_failed, quorum_lost, quorum_lost_on_one_machine, rolling_restart, development_cluster_restored]),
    "four brokers": ({"several_disks": True, "dynamic": True}, [
        broker_added, broker_ahead_of_the_controller, only_a_broker_survives, broker_removed]),
}


def follow(site, procedure):
    """One procedure, and what must hold after every one: the records, the group's offsets, the users and the ACLs."""
    procedure(site)
    site.settle()
    note = site.check()
    until(lambda: "orders" in site.attempt("group", "describe", "billing").stdout, "the group has its offsets")
    assert site.attempt("topic", "create", "forbidden", user="alice").returncode != 0
    return note


def run_scenario(name, make_site, table):
    """Stops at the first failure, because each procedure starts from what the one before has left. Returns whether all were run."""
    settings, procedures = SCENARIOS[name]
    site, results = make_site(**settings), []
    steps = [("start", site.start)] + [(it.__name__.replace("_", "-"), lambda it=it: follow(site, it)) for it in procedures]

    class Recorder:
        """Passes results on, and keeps them."""

        @staticmethod
        def add(result):
            """One result."""
            results.append(result.result)
            table.add(result)
    try:
        for check, step in steps:
            cross.attempt(Recorder, name, check, step, language="runbook")
            if "failed" in results:
                break
    finally:
        site.close()
    return set(results) == {"passed"}


def run(options, work, table):
    """Runs the scenarios whose names match `--checks`."""
    try:
        python = install.python("confluent", install.CONFLUENT)
    except install.Missing as reason:
        table.skip("runbook", str(reason))
        return
    pages = Pages()
    names = [name for name in SCENARIOS if re.search(options.checks, name)]
    with ThreadPoolExecutor(max(1, options.jobs)) as pool:
        passed = list(pool.map(lambda name: run_scenario(name, lambda **it: Site(work, options.broker, python, pages, **it), table), names))
    if len(names) == len(SCENARIOS) and all(passed):
        cross.attempt(table, "pages", "every-block-is-executed", pages.check_coverage, language="runbook")
