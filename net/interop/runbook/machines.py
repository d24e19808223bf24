"""A secured cluster as the pages assume it: machines with a service `klamm`, and a producer that remembers its acknowledgements.

A block runs in bash, unchanged except for its example paths and addresses. `sudo` just runs its command, and `systemctl` starts and
stops the process of the machine that the block runs on.
"""

import json
import os
import re
import shutil
import subprocess
import tempfile
import threading
import time
import urllib.request

from harness.broker import free_port

HERE = os.path.dirname(os.path.abspath(__file__))
PARTITIONS = 4
#: A bound for a cluster that hangs, not for a machine that is busy.
SECONDS_MAX = 120
SHELL = 'sudo() { "$@"; }; systemctl() { echo "$*" >&"$REQUESTS"; read -r -u "$REPLIES" code; return "$code"; }\n'


def jaas(user):
    """The JAAS configuration of a user; its password follows from its name."""
    return f'org.apache.kafka.common.security.scram.ScramLoginModule required username="{user}" password="{user}-secret";'


def until(condition, what):
    """Waits until `condition()` returns something true, and returns that."""
    end = time.monotonic() + SECONDS_MAX
    while not (value := condition()):
        assert time.monotonic() < end, f"not within {SECONDS_MAX} s: {what}"
        time.sleep(0.3)
    return value


class Machine:
    """One node, with its own /etc/klamm and /var/lib/klamm."""

    def __init__(self, site, node):
        self.site, self.node, self.process = site, node, None
        self.root = site.path(f"host{node}")
        self.port, self.controller, self.http = free_port(), free_port(), free_port()
        self.config, self.data = f"{self.root}/server.properties", f"{self.root}/data"
        self.metadata = f"{self.root}/metadata" if site.several_disks else self.data
        self.directories = [self.metadata, self.data, f"{self.root}/disk2"] if site.several_disks else [self.data]
        os.mkdir(self.root)
        os.symlink(self.config, site.path(f"node{node}.properties"))

    def configure(self):
        """Writes server.properties. Nodes 1 to 3 are also controllers."""
        site, is_controller = self.site, self.node <= 3
        controllers = [site.machines[node] for node in (1, 2, 3)]
        quorum = ("bootstrap.servers=" + ",".join(f"localhost:{it.controller}" for it in controllers) if site.dynamic
                  else "voters=" + ",".join(f"{it.node}@localhost:{it.controller}" for it in controllers))
        lines = [*site.tls, f"node.id={self.node}", "cluster.id=runbook", f"process.roles=broker{',controller' * is_controller}",
                 f"listeners=CLIENTS://localhost:{self.port}" + f",CONTROLLER://localhost:{self.controller}" * is_controller,
                 "listener.security.protocol.map=CLIENTS:SASL_SSL,CONTROLLER:SASL_SSL", "inter.broker.listener.name=CLIENTS",
                 "controller.listener.names=CONTROLLER", f"controller.quorum.{quorum}", "sasl.enabled.mechanisms=SCRAM-SHA-256",
                 "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256", "sasl.mechanism.controller.protocol=SCRAM-SHA-256",
                 f"scram-sha-256.sasl.jaas.config={jaas(site.node_user)}", "super.users=User:admin;User:node",
                 "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "default.replication.factor=3",
                 "min.insync.replicas=2", "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
                 "group.initial.rebalance.delay.ms=0", f"klamm.http.listener=127.0.0.1:{self.http}", f"metadata.log.dir={self.metadata}",
                 f"log.dirs={','.join(self.directories[site.several_disks:])}"]
        with open(self.config, "w", encoding="utf-8") as file:
            file.write("\n".join(lines) + "\n")

    def is_ready(self):
        """Whether it serves clients."""
        assert self.process.poll() is None, f"node {self.node} has exited; see {self.root}/log"
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://127.0.0.1:{self.http}/readyz", timeout=5):
                return True
        except OSError:
            return False

    def systemctl(self, verb, *options):
        """As the unit does it: `start` returns when the node is ready, and `stop` when it has exited."""
        assert verb in ("start", "stop", "restart") and options[-1:] == ("klamm",), f"systemctl {verb} {options}"
        if verb != "start" and self.process:
            self.process.terminate()
            self.process.wait(SECONDS_MAX)
            self.process = None
        if verb != "stop" and not self.process:
            with open(f"{self.root}/log", "ab") as log:
                self.process = subprocess.Popen([self.site.binary, "serve", "--config", self.config], stdin=subprocess.DEVNULL, stdout=log,
                                                stderr=log, start_new_session=True)
        if verb != "stop" and "--no-block" not in options:
            until(self.is_ready, f"node {self.node} is ready")

    def kill(self):
        """`kill -9`."""
        if self.process:
            self.process.kill()
            self.process.wait()
            self.process = None

    def lose(self, *directories):
        """The machine fails, and gets empty disks: these, or all."""
        self.kill()
        for directory in directories or self.directories:
            shutil.rmtree(directory)
            os.mkdir(directory)


class Site:
    """Three machines, each broker and controller, with TLS, SCRAM and ACLs. `alice` writes to `orders` all the time."""

    def __init__(self, work, binary, python, pages, dynamic=False, several_disks=False):
        self.directory = tempfile.mkdtemp(prefix="runbook-", dir=work)
        self.binary, self.python, self.pages = os.path.abspath(binary), python, pages
        self.dynamic, self.several_disks, self.node_user = dynamic, several_disks, "node"
        self.machines, self.producer, self.tls = {}, None, []
        #: (partition, offset, value) in the order of acknowledgement, and the values whose loss a procedure has announced.
        self.acknowledged, self.excused = [], set()
        #: The number of acknowledged records when the last backup was started.
        self.backed_up = 0

    def path(self, name):
        """A file that all machines share."""
        return os.path.join(self.directory, name)

    def start(self):
        """Formats and starts the cluster, and then the load."""
        os.mkdir(self.path("bin"))
        os.symlink(self.binary, self.path("bin/klamm"))
        self.klamm("storage", "certificates", "--directory", self.path("certificates"))
        with open(self.path("certificates/server.properties"), encoding="utf-8") as file:
            self.tls = [line for line in file.read().splitlines() if line.startswith("ssl.")]
        for user in ("admin", "alice", "node"):
            with open(self.path(f"{user}.properties"), "w", encoding="utf-8") as file:
                file.write("\n".join(line for line in self.tls if "truststore" in line) +
                           f"\nsecurity.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-256\nsasl.jaas.config={jaas(user)}\n")
        self.machines = {node: Machine(self, node) for node in (1, 2, 3)}
        users = [f"--add-scram=SCRAM-SHA-256=[name={user},password={user}-secret]" for user in ("admin", "node")]
        voters = ",".join(f"{it.node}@localhost:{it.controller}:{self.klamm('storage', 'random-uuid').strip()}" for it in self.machines.values())
        for machine in self.machines.values():
            machine.configure()
            self.klamm("storage", "format", "--config", machine.config, *users, *[f"--initial-controllers={voters}"] * self.dynamic)
        self.start_all()
        self.klamm("user", "add", "alice", text="alice-secret\n")
        self.klamm("topic", "create", "orders", "-p", str(PARTITIONS))
        self.klamm("acl", "add", "allow", "User:alice", "read,write", "topic:orders")
        self.start_load()
        self.check()
        self.klamm("consume", "orders", "--group", "billing", "--from-beginning", "-n", "1")
        self.settle()

    def add_broker(self):
        """A fourth machine, configured and not started."""
        self.machines[4] = Machine(self, 4)
        self.machines[4].configure()

    def start_all(self):
        """Returns when the cluster is healthy."""
        for machine in self.machines.values():
            machine.systemctl("start", "--no-block", "klamm")
        self.settle()

    def stop_all(self):
        """All at once: the last ones would wait for a quorum otherwise."""
        for machine in self.machines.values():
            if machine.process:
                machine.process.terminate()
        for machine in self.machines.values():
            machine.systemctl("stop", "klamm")

    def close(self):
        """Ends every process."""
        self.stop_load()
        for machine in self.machines.values():
            machine.kill()

    def bootstrap(self):
        """The nodes that run."""
        return ",".join(f"localhost:{it.port}" for it in self.machines.values() if it.process)

    def attempt(self, *arguments, text=None, user="admin"):
        """Runs `klamm`, whatever comes of it."""
        connection = {"KLAMM_BOOTSTRAP_SERVER": self.bootstrap(), "KLAMM_COMMAND_CONFIG": self.path(f"{user}.properties")}
        return subprocess.run([self.binary, *arguments], input=text or "", capture_output=True, text=True, timeout=SECONDS_MAX, check=False,
                              cwd=self.directory, env={**os.environ, **(connection if self.bootstrap() else {})})

    def klamm(self, *arguments, **keywords):
        """Runs `klamm`, which has to succeed; returns its output."""
        done = self.attempt(*arguments, **keywords)
        assert done.returncode == 0, f"klamm {' '.join(arguments)}: exit code {done.returncode}: {done.stderr}"
        return done.stdout

    def json(self, *arguments):
        """The same with `-o json`."""
        return json.loads(self.klamm(*arguments, "-o", "json"))

    def status(self):
        """`klamm cluster status`; nothing while it fails."""
        done = self.attempt("cluster", "status", "-o", "json")
        return json.loads(done.stdout) if done.returncode == 0 else None

    def settle(self):
        """Returns when every running node serves, and every partition has a leader and a full ISR."""
        running = [it for it in self.machines.values() if it.process]
        until(lambda: all(it.is_ready() for it in running), "every node is ready")
        until(lambda: (told := self.status()) and not told["under_replicated"] and not told["without_leader"], "every replica is in sync")

    def run(self, key, node=1, text="", examples=None):
        """Executes a block on a machine, after the runbook's connection settings. `examples` replaces other example values."""
        machine, script = self.machines[node], self.pages.blocks["runbook", "Runbook", 0] + self.pages.blocks[key]
        assert all(example in script for example in examples or {}), f"{key} lacks one of {examples}"
        places = {"/etc/klamm/server.properties": machine.config, "/etc/klamm": self.directory, "/var/lib/klamm": machine.data,
                  "/backups": self.path("backups"), "/shared": self.path("shared"),
                  **{f"host{it.node}:9092": f"localhost:{it.port}" for it in self.machines.values()}, **(examples or {})}
        script = re.sub("|".join(map(re.escape, places)), lambda found: places[found[0]], script)
        (requests, to_service), (from_service, replies), failures = os.pipe(), os.pipe(), []
        service = threading.Thread(target=serve_systemctl, args=(machine, requests, replies, failures), daemon=True)
        service.start()
        environment = {**os.environ, "PATH": f"{self.path('bin')}:{os.environ['PATH']}", "REQUESTS": str(to_service), "REPLIES": str(from_service)}
        # `set -e` ignores a failure before `&&`, so such a line is checked by its own exit code.
        script = re.sub(r"^(.* && [^#\n]*)(#.*)?$", r"\1 || exit", script, flags=re.MULTILINE)
        try:
            done = subprocess.run(["bash", "-ec", SHELL + script], input=text, capture_output=True, text=True, timeout=2 * SECONDS_MAX,
                                  check=False, cwd=self.directory, env=environment, pass_fds=(to_service, from_service))
        finally:
            os.close(to_service)
            os.close(from_service)
        with open(self.path("transcript"), "a", encoding="utf-8") as file:
            file.write(f"\n==== {key} on node {node}\n{self.pages.blocks[key]}----\n{done.stdout[-3000:]}{done.stderr}")
        assert done.returncode == 0, f"{key} on node {node}: exit code {done.returncode}: {failures or done.stderr[-400:] or done.stdout[-400:]}"
        self.pages.executed |= {key, ("runbook", "Runbook", 0)}
        return done.stdout

    def run_everywhere(self, key, text=""):
        """Executes a block on one machine after the other."""
        return [self.run(key, node, text) for node in self.machines]

    def client(self, verb, user):
        """Starts `load.py`."""
        settings = {"bootstrap.servers": self.bootstrap(), "security.protocol": "sasl_ssl", "ssl.ca.location": self.path("certificates/ca.pem"),
                    "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": user, "sasl.password": f"{user}-secret"}
        return subprocess.Popen([self.python, f"{HERE}/load.py", json.dumps(settings), verb], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def start_load(self):
        """Starts the producer."""
        def read(lines):
            for partition, offset, value in (line.split() for line in lines if line.endswith("\n")):
                self.acknowledged.append((int(partition), int(offset), value))
        process = self.client("produce", "alice")
        self.producer = (process, threading.Thread(target=read, args=(process.stdout,), daemon=True))
        self.producer[1].start()

    def stop_load(self):
        """Stops the producer; `acknowledged` no longer changes."""
        if self.producer:
            self.producer[0].kill()
            self.producer[0].wait()
            self.producer[1].join()
            self.producer = None

    def excuse(self, since=0, partition=None, offset=0):
        """A procedure has announced the loss of what was acknowledged since that position, in a partition from an offset on."""
        self.excused |= {value for p, o, value in self.acknowledged[since:] if partition in (None, p) and o >= offset}

    def records(self, *options):
        """Every value in `orders`, as `alice` reads it."""
        return self.klamm("consume", "orders", "--from-beginning", "--exit-at-end", *options, user="alice").split()

    def check(self):
        """Every partition accepts new records, and has every acknowledged one whose loss was not announced."""
        before = len(self.acknowledged)
        until(lambda: len({partition for partition, _, _ in self.acknowledged[before:]}) == PARTITIONS, "every partition accepts records")
        acknowledged = list(self.acknowledged)
        found = set(self.records())
        missing = [record for record in acknowledged if record[2] not in found]
        lost = [record for record in missing if record[2] not in self.excused]
        assert not lost, f"{len(lost)} acknowledged records are lost, the first (partition, offset, value): {lost[0]}"
        return f"{len(acknowledged)} acknowledged, {len(missing)} lost as announced"


def serve_systemctl(machine, requests, replies, failures):
    """Executes the `systemctl` calls of a block."""
    with open(requests, encoding="utf-8") as lines, open(replies, "wb", buffering=0) as answers:
        for line in lines:
            try:
                machine.systemctl(*line.split())
            except (AssertionError, subprocess.TimeoutExpired) as error:
                failures.append(str(error))
            answers.write(b"1\n" if failures else b"0\n")
