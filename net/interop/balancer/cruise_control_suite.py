"""`klamm balancer serve` as real processes: Cruise Control's client, several instances, self-healing and permissions."""

import json
import os
import subprocess

from brokers import Brokers, counts
from support import SECONDS_MAX, Server, klamm, request, write

from check import Skip, check, equal, main, true, until
from harness import install
from harness.broker import free_port

SMALL = {"default.replication.factor": 1, "min.insync.replicas": 1}


class Balancer(Server):
    """A balancer with these properties."""

    def __init__(self, bootstrap, properties=None):
        file = write(f"balancer-{free_port()}.properties", {"execution.progress.check.interval.ms": 500, **(properties or {})})
        super().__init__("balancer", "serve", "-b", bootstrap, "--listen", "127.0.0.1:0", "--config", file)

    def call(self, method, path, status=200, user=None, headers=None):
        """The final JSON of a request."""
        url, headers = f"{self.url}/kafkacruisecontrol/{path}{'&' if '?' in path else '?'}json=true", dict(headers or {})

        def attempt():
            response = request(method, url, user=user, headers=headers)
            headers["User-Task-ID"] = response.headers.get("User-Task-ID", "")
            return response if response.status != 202 else None
        response = until(attempt, f"the response to {path}", SECONDS_MAX)
        equal(response.status, status, f"the status of {path} ({response.body[:300]})")
        return {**response.json(), "task": headers["User-Task-ID"]}

    def executor(self):
        """The executor's state."""
        return self.call("GET", "state?substates=executor&verbose=true")["ExecutorState"]

    def await_idle(self):
        """The latest plan, once it has ended."""
        until(lambda: self.executor()["state"] == "NO_TASK_IN_PROGRESS", "the end of the plan", SECONDS_MAX, 0.2)
        return self.executor()["latestPlan"]


@check("rest-api-short", 180)
def rest_api():
    """Proposals, an execution, and errors, with 202 for every request that needs the cluster."""
    with Brokers(1, SMALL) as cluster, Balancer(cluster.bootstrap, {"webserver.request.maxBlockTimeMs": 0}) as balancer:
        cluster.fill("orders", 6, 1, 5)
        cluster.add(1)
        plan = balancer.call("POST", "add_broker?brokerid=2&verbose=true")
        equal((plan["summary"]["numReplicaMovements"], plan["executionStarted"]), (3, False), "a dry run")
        true(all("replicas" in it["reason"] for it in plan["proposals"]), "the reasons")
        true({"goal": "ReplicaDistributionGoal", "status": "FIXED"} in plan["goalSummary"], "the goals")
        equal({topic for topic, _ in cluster.placement()}, {"orders"}, "the topics before the first execution")
        task = balancer.call("POST", "add_broker?brokerid=2&dryrun=False")["task"]
        equal((balancer.await_idle()["id"], balancer.executor()["latestPlan"]["failed"]), (task, 0), "the plan")
        listed = balancer.call("GET", f"user_tasks?user_task_ids={task}&fetch_completed_task=true")["userTasks"]
        equal([(it["Status"], "summary" in json.loads(it["originalResponse"])) for it in listed], [("Completed", True)], "the task")
        until(lambda: [it["Replicas"] for it in balancer.call("GET", "load")["brokers"]] == [4, 4], "the load")
        for method, path, status, text in (
            ("POST", "add_broker?brokerid=7", 500, "IllegalArgumentException: broker 7 does not exist."),
            ("POST", "remove_broker?brokerid=1,2&dryrun=false", 500, "too few brokers"),
            ("POST", "rebalance?exluded_topics=a", 400, "exluded_topics"),
            ("POST", "rebalance?goals=ReplicaDistributionGoal", 400, "skip_hard_goal_check"),
            ("POST", "rebalance?excluded_topics=(", 400, "excluded_topics"),
            ("GET", "rebalance", 405, "POST"),
            ("GET", "train", 404, "proposals"),
        ):
            true(text in balancer.call(method, path, status)["errorMessage"], f"the error of {path}")
        balancer.call("POST", "rebalance?dryrun=false", 403, headers={"Origin": "http://localhost:1"})
        equal(balancer.stop(), 0, "the exit code after Ctrl-C")


@check("cruise-control-client", 400)
def cruise_control_client():
    """PyPI's client, unchanged. It follows a 202 only by its cookie."""
    try:
        program = os.path.join(os.path.dirname(install.python("cruise-control", "cruise-control-client==1.1.3", "setuptools<80")), "cccli")
    except install.Missing as error:
        raise Skip(str(error)) from error
    with Brokers(2, SMALL) as cluster, Balancer(cluster.bootstrap, {"webserver.request.maxBlockTimeMs": 5}) as balancer:
        def cccli(command, expected):
            done = subprocess.run([program, "-a", balancer.url.removeprefix("http://"), *command.split()],
                                  capture_output=True, text=True, timeout=SECONDS_MAX, check=False)
            true(done.returncode == 0 and expected in done.stdout, f"cccli {command}: {done.stdout[-500:]} {done.stderr[-500:]}")
        cluster.fill("orders", 6, 1, 5)
        for command, expected in (
            ("state", "NO_TASK_IN_PROGRESS"), ("load", "DiskMB"), ("partition_load", "orders"), ("proposals --verbose true", "goalSummary"),
            ("kafka_cluster_state", "ReplicaCountByBrokerId"), ("rebalance --dry-run", "numReplicaMovements"),
            ("demote_broker 2 --dry-run", "summary"), ("fix_offline_replicas --dry-run", "summary"), ("pause_sampling", "paused"),
            ("resume_sampling", "resumed"), ("admin --enable-self-healing-for disk_failure", "changed"),
            ("stop_proposal_execution", "No plan is running"),
        ):
            cccli(command, expected)
        for command, replicas in (("remove_broker 2", [7, 0]), ("add_broker 2", [4, 4]),
                                  ("topic_configuration --topic orders --replication-factor 2", [7, 7])):
            cccli(command, "summary")
            equal(balancer.await_idle()["status"], "Completed", command)
            until(lambda replicas=replicas: counts(cluster.placement(), range(1, 3))[0] == replicas, f"the replicas after {command}")
        cccli("user_tasks", "Completed")


@check("takeover", 400)
def takeover():
    """A second instance reports the plan of the first, refuses another, and stops it after the first was killed."""
    with Brokers(2, {**SMALL, "replica.fetch.max.bytes": 20000, "replica.fetch.response.max.bytes": 20000}) as cluster:
        cluster.fill("orders", 4, 1, 1000)
        with Balancer(cluster.bootstrap, {"klamm.balancer.lease.ms": 5000}) as first:
            task = first.call("POST", "remove_broker?brokerid=2&dryrun=false&replication_throttle=1000")["task"]
            until(lambda: cluster.settings("throttled.replicas"), "the throttles", SECONDS_MAX)
        with Balancer(cluster.bootstrap) as second:
            equal(second.executor()["triggeredUserTaskId"], task, "the running plan")
            true("OngoingExecutionException" in second.call("POST", "rebalance?dryrun=false", 500)["errorMessage"], "a second plan")
            second.call("POST", "stop_proposal_execution")
            equal([it["state"] for it in second.await_idle()["moves"]].count("cancelled"), 2, "the cancelled moves")
        cluster.await_throttles([])


@check("self-healing", 400)
def self_healing():
    """A full disk is relieved, and the replicas of a failed broker are replaced. Rates appear after two samples."""
    capacities = [{"brokerId": "-1", "capacity": {"DISK": "1000"}}, {"brokerId": "2", "capacity": {"DISK": "2"}}]
    properties = {"self.healing.enabled": "true", "anomaly.detection.interval.ms": 1000, "metric.sampling.interval.ms": 1000,
                  "broker.failure.self.healing.threshold.ms": 2000,
                  "capacity.config.file": write("capacity.json", json.dumps({"brokerCapacities": capacities}))}
    with Brokers(4, {**SMALL, "broker.session.timeout.ms": 5000}) as cluster:
        cluster.fill("orders", 8, 2, 500)
        with Balancer(cluster.bootstrap, properties) as balancer:
            until(lambda: "DiskCapacityGoal" in balancer.executor().get("latestPlan", {}).get("description", ""), "a fix", SECONDS_MAX, 0.3)
            equal([it["reason"] for it in balancer.await_idle()["moves"] if it["bytesToMove"] > 100_000],
                  ["broker 2 exceeds its limit for disk usage"], "the moves of data")
            cluster.nodes[3].kill()
            until(lambda: counts(cluster.placement(), range(4, 5))[0] == [0], "a failed broker without replicas", SECONDS_MAX, 0.5)

            def has_rates():
                cluster.klamm("produce orders", "x" * 10000 + "\n")
                return any(it["LeaderNwInRate"] > 0 for it in balancer.call("GET", "load")["brokers"])
            until(has_rates, "a rate", SECONDS_MAX, 0.3)


@check("permissions", 300)
def permissions():
    """A change needs the caller's ACL, or the role ADMIN. A security setting is never ignored."""
    port, controller, module = free_port(), free_port(), "org.apache.kafka.common.security.plain.PlainLoginModule required"
    login = f'{module} username="admin" password="admin"'
    broker = write("secured.properties", {
        "node.id": 1, "process.roles": "broker,controller", "log.dirs": "secured", "controller.listener.names": "CONTROLLER",
        "listeners": f"CLIENTS://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}", "inter.broker.listener.name": "CLIENTS",
        "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN",
        "controller.quorum.voters": f"1@127.0.0.1:{controller}", "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "sasl.mechanism.controller.protocol": "PLAIN", "super.users": "User:admin",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        **{f"listener.name.{it}.plain.sasl.jaas.config": f'{login} user_admin="admin" user_alice="alice" user_bob="bob";'
           for it in ("clients", "controller")},
    })
    client = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.jaas.config": f"{login};"}
    users = write("users", "viewer: v,VIEWER\nuser: u,USER\nadmin: a,ADMIN\n")
    klamm("storage", "format", "--config", broker, "--cluster-id", "secured")
    with Server("serve", "--config", broker):
        klamm("kafka-acls", "--bootstrap-server", f"127.0.0.1:{port}", "--command-config", write("admin.properties", client),
              "--add", "--allow-principal", "User:alice", "--operation", "Describe", "--cluster")
        roles = {"webserver.security.enable": "true", "webserver.auth.credentials.file": users}
        for properties, (none, reader, admin) in ((client, ("bob:bob", "alice:alice", "admin:admin")),
                                                  ({**client, **roles}, ("viewer:v", "user:u", "admin:a"))):
            with Balancer(f"127.0.0.1:{port}", properties) as balancer:
                for user, statuses in ((None, (401, 401)), ("admin:wrong", (401, 401)), (none, (403, 403)), (reader, (200, 403)),
                                       (admin, (200, 200))):
                    for (method, path), status in zip((("GET", "load"), ("POST", "rebalance?dryrun=false")), statuses):
                        balancer.call(method, path, status, user)
    for key, value in (("two.step.verification.enabled", "true"), ("webserver.auth.credentials.file", users),
                       ("webserver.ssl.keystore.location", users), ("disk.balance.threshold", "0.5")):
        error = klamm("balancer", "serve", "--check", "--config", write("bad.properties", {key: value}), code=2).stderr
        true(key in error, error)


if __name__ == "__main__":
    main("klamm balancer", "")
