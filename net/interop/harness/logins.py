"""Clients log in at three processes of Klamm that log in at each other: each mechanism, right and wrong passwords."""

import os
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

from harness import cross, install, kerberos, tokens
from harness.broker import BrokerError, free_port, wait_ready

HERE = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
MODULE = "org.apache.kafka.common.security"
MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"]
#: Logins end this often, so that clients and brokers have to renew them while a check runs.
REAUTH_MS = 3000
#: And so do the tokens of brokers, and of the command that renews them.
TOKEN_SECONDS = 6


class Secured:
    """Three nodes, each broker and controller, whose listeners all want a login."""

    def __init__(self, work, binary, between="SCRAM-SHA-256"):
        self.directory = tempfile.mkdtemp(prefix="logins-", dir=work)
        self.binary, self.between, self.environment = os.path.abspath(binary), between, None
        self.ports = [(free_port(), free_port()) for _ in range(3)]
        self.bootstrap = ",".join(f"127.0.0.1:{port}" for port, _ in self.ports)
        self.over_tls = [free_port() for _ in range(3)]
        self.certificates = os.path.join(self.directory, "certificates")
        self.processes = []
        self.issuer = tokens.Issuer(self.directory)
        self.endpoint = tokens.Endpoint(self.issuer, "admin", TOKEN_SECONDS)

    def properties(self, node):
        """The file of a node, as somebody would write it for Kafka."""
        port, controller = self.ports[node - 1]
        module = f"{MODULE}.plain.PlainLoginModule" if self.between == "PLAIN" else f"{MODULE}.scram.ScramLoginModule"
        plain = f'{MODULE}.plain.PlainLoginModule required username="admin" password="admin-secret" user_admin="admin-secret" ' \
                'user_alice="alice-secret";'
        lines = {
            "node.id": node, "process.roles": "broker,controller", "log.dirs": os.path.join(self.directory, f"data-{node}"),
            "listeners": f"CLIENTS://127.0.0.1:{port},SECURED://localhost:{self.over_tls[node - 1]},CONTROLLER://127.0.0.1:{controller}",
            "listener.security.protocol.map": "CLIENTS:SASL_PLAINTEXT,SECURED:SASL_SSL,CONTROLLER:SASL_PLAINTEXT",
            "ssl.keystore.location": f"{self.certificates}/server.pem",
            "inter.broker.listener.name": "CLIENTS", "controller.listener.names": "CONTROLLER",
            "controller.quorum.voters": ",".join(f"{n}@127.0.0.1:{p}" for n, (_, p) in enumerate(self.ports, 1)),
            "sasl.enabled.mechanisms": ",".join([*MECHANISMS, "OAUTHBEARER"]),
            "sasl.oauthbearer.jwks.endpoint.url": f"file:{self.issuer.keys}", "sasl.oauthbearer.expected.issuer": "https://issuer.test",
            "sasl.oauthbearer.expected.audience": "klamm", "connections.max.reauth.ms": REAUTH_MS,
            "sasl.mechanism.inter.broker.protocol": self.between, "sasl.mechanism.controller.protocol": self.between,
            "listener.name.clients.plain.sasl.jaas.config": plain, "listener.name.controller.plain.sasl.jaas.config": plain,
            "listener.name.secured.plain.sasl.jaas.config": plain,
            "delegation.token.secret.key": "token-secret",
            "group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 4,
        }
        if self.between == "OAUTHBEARER":
            lines |= {
                "sasl.oauthbearer.token.endpoint.url": self.endpoint.url, "sasl.oauthbearer.client.credentials.client.id": "node",
                "sasl.oauthbearer.client.credentials.client.secret": "node-secret", "sasl.oauthbearer.scope": "a b",
                "sasl.oauthbearer.clock.skew.seconds": 0,
            }
        elif self.between != "PLAIN":
            for listener in ("clients", "controller"):
                lines[f"listener.name.{listener}.{self.between.lower()}.sasl.jaas.config"] = \
                    f'{module} required username="admin" password="admin-secret";'
        file = os.path.join(self.directory, f"node-{node}.properties")
        with open(file, "w", encoding="utf-8") as f:
            f.writelines(f"{key}={value}\n" for key, value in lines.items())
        return file

    def start(self):
        """Formats the directories with the user of the brokers, and starts the nodes."""
        self.klamm("storage", "certificates", "--directory", self.certificates)
        for node in (1, 2, 3):
            file = self.properties(node)
            users = [f"--add-scram={name}=[name=admin,password=admin-secret]" for name in MECHANISMS[1:]]
            self.klamm("storage", "format", "--config", file, "--cluster-id", "logins", *users)
            with open(os.path.join(self.directory, f"node-{node}.log"), "ab") as log:
                self.processes.append(subprocess.Popen([self.binary, "serve", "--config", file], stdin=subprocess.DEVNULL, stdout=log,
                                                       stderr=log, cwd=self.directory, start_new_session=True))
        for process, (port, _) in zip(self.processes, self.ports):
            wait_ready(process, "127.0.0.1", port, 60, self.directory)
        self.client = os.path.join(self.directory, "client.properties")
        with open(self.client, "w", encoding="utf-8") as f:
            f.write("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\n"
                    f'sasl.jaas.config={MODULE}.scram.ScramLoginModule required username="admin" password="admin-secret";\n')

    def klamm(self, *arguments, text=None, code=0):
        """Runs a command; returns what it prints."""
        done = subprocess.run([self.binary, *arguments], input=text, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == code, f"{' '.join(arguments)}: exit code {done.returncode}: {done.stdout}{done.stderr}"
        return done.stdout + done.stderr

    def admin(self, *arguments, **options):
        """The same for a command that logs in."""
        return self.klamm(*arguments, "--bootstrap-server", self.bootstrap, "--command-config", self.client, **options)

    def stop(self):
        """Stops the nodes; returns what they have logged."""
        for process in self.processes:
            process.terminate()
        codes = [process.wait(60) for process in self.processes]
        assert codes == [0, 0, 0], f"exit codes {codes}"
        return self.log()

    def log(self):
        """What they have logged."""
        logs = [os.path.join(self.directory, f"node-{node}.log") for node in (1, 2, 3)]
        return "".join(open(log, encoding="utf-8").read() for log in logs)

    def kill(self):
        """Ends what still runs."""
        self.endpoint.stop()
        for process in self.processes:
            if process.poll() is None:
                process.kill()
                process.wait()


def mechanisms_of(client):
    """What a client can do. Java's tokens are tried with Kafka's tools."""
    if client == "kcat":
        # Before 2.6.1 its library has a mistake in SCRAM that Kafka 4 refuses, too.
        return MECHANISMS if install.librdkafka_of_kcat() >= [2, 6, 1] else MECHANISMS[:1]
    return MECHANISMS if client == "java" else [*MECHANISMS, "OAUTHBEARER"]


def clients(table):
    """How each client logs in, and by what: an argv in front of the arguments that python/log_in.py describes, and its mechanisms."""
    script = f"{HERE}/python/log_in.py"
    found = {}
    for name, make in {
            "kafka-python 3": lambda: [install.python("kafka-3", "kafka-python==3.0.12", "python-snappy==0.7.3", "lz4==4.4.5",
                                                      "zstandard==0.25.0", "crc32c==2.9.post0"), script, "kafka"],
            "confluent-kafka": lambda: [install.python("confluent", install.CONFLUENT), script, "confluent_kafka"],
            "java": lambda: [*install.java_suite(f"{HERE}/java")[:-1], "LogIn"],
            "kcat": lambda: [install.kcat() and sys.executable, f"{HERE}/kcat/log_in.py"],
            "franz-go": lambda: [install.go_suite(f"{HERE}/go"), "log-in"],
            "kafkajs": lambda: [install.node_suite(f"{HERE}/node")[0], os.path.join(install.cache(), "node", "log_in.js")],
    }.items():
        try:
            found[name] = make(), mechanisms_of(name)
        except install.Missing as reason:
            table.skip(name, str(reason))
    return found


def log_in(argv, nodes, mechanism, password, expected, over_tls=False):
    """One client, one mechanism."""
    topic = f"t-{time.time_ns()}"
    bootstrap, authority = nodes.bootstrap, []
    if over_tls:
        bootstrap, authority = ",".join(f"localhost:{port}" for port in nodes.over_tls), [f"{nodes.certificates}/ca.pem"]
    done = subprocess.run([*argv, bootstrap, mechanism, "alice", password, topic, *authority], env=nodes.environment, capture_output=True,
                          text=True, timeout=90, check=False)
    said = done.stdout.strip().splitlines()[-1:] or [""]
    assert done.returncode == 0 and said[0].startswith(expected), f"{said[0]} {done.stderr[-600:]}"
    return said[0]


def log_in_by_each(nodes, client, argv, mechanisms, attempt):
    """One client by each mechanism that it has, over TLS and without."""
    for mechanism in mechanisms if nodes.between == "SCRAM-SHA-256" else mechanisms[:1]:
        name, is_token = mechanism.lower(), mechanism == "OAUTHBEARER"
        password = nodes.issuer.token("alice") if is_token else "alice-secret"
        attempt(f"logs-in-by-{name}", lambda: log_in(argv, nodes, mechanism, password, "in"), client)
        attempt(f"logs-in-by-{name}-tls", lambda: log_in(argv, nodes, mechanism, password, "in", True), client)
        if not is_token:
            attempt(f"wrong-password-{name}", lambda: log_in(argv, nodes, mechanism, "guess", "refused"), client)


def log_in_with_tickets(binary, work, argvs, attempt):
    """Each client that can show a ticket, over TLS and without. In the place of a password it has a keytab."""
    with kerberos.Realm(work) as realm, kerberos.Node(binary, realm, realm.keytab("kafka/localhost")) as node:
        keytab = realm.keytab("alice")
        node.environment = {**realm.environment, "KRB5_CLIENT_KTNAME": keytab, "KRB5CCNAME": f"FILE:{realm.directory}/tickets"}
        for client, program in kerberos.CLIENTS.items():
            def log_in_by_gssapi(over_tls, client=client, program=program):
                argv, _ = argvs[client]
                return log_in([program(), *argv[1:]] if program else argv, node, "GSSAPI", keytab, "in", over_tls)

            if client in argvs:
                attempt("logs-in-by-gssapi", lambda: log_in_by_gssapi(False), client)
                attempt("logs-in-by-gssapi-tls", lambda: log_in_by_gssapi(True), client)


def users(nodes):
    """Users are added, shown and removed by both kinds of commands."""
    nodes.admin("user", "add", "bob", text="bob-secret\n")
    assert "bob" in nodes.admin("user", "list")
    nodes.admin("kafka-configs", "--alter", "--entity-type", "users", "--entity-name", "carol",
                "--add-config", "SCRAM-SHA-256=[iterations=8192,password=carol-secret]")
    shown = nodes.admin("kafka-configs", "--describe", "--entity-type", "users", "--entity-name", "carol")
    assert "SCRAM credential configs for user-principal 'carol' are SCRAM-SHA-256=iterations=8192" in shown, shown
    nodes.admin("user", "remove", "bob", "carol")
    assert "bob" not in nodes.admin("user", "list")
    return ""


#: Prints the topics that somebody with a token sees. Arguments: address, token.
CONFLUENT_TOKEN = """
import sys, time
from confluent_kafka.admin import AdminClient
address, token = sys.argv[1:]
admin = AdminClient({"bootstrap.servers": address, "security.protocol": "sasl_plaintext", "sasl.mechanism": "OAUTHBEARER",
                     "oauth_cb": lambda _: (token, time.time() + 300), "log_level": 0})
admin.poll(1)
try:
    print("in", len(admin.list_topics(timeout=8).topics))
except Exception as error:
    print("refused", error)
"""


def by_token(nodes):
    """librdkafka, Kafka's tools and Klamm's get in with a token; one of another issuer, or for somebody else, is refused."""
    other = tokens.Issuer(nodes.directory, "other")
    python = install.python("confluent", install.CONFLUENT)
    for token, expected in ((nodes.issuer.token("alice"), "in"), (nodes.issuer.token("alice", aud="x"), "refused"),
                            (other.token("alice"), "refused"), (nodes.issuer.token("alice", seconds=-100), "refused")):
        said = subprocess.run([python, "-c", CONFLUENT_TOKEN, nodes.bootstrap, token], capture_output=True, text=True, timeout=60, check=False)
        assert said.stdout.startswith(expected), f"{said.stdout}{said.stderr[-300:]} instead of {expected}"
    file, properties = os.path.join(nodes.directory, "alice.jwt"), os.path.join(nodes.directory, "token.properties")
    with open(file, "w", encoding="utf-8") as f:
        f.write(nodes.issuer.token("alice"))
    with open(properties, "w", encoding="utf-8") as f:
        f.write(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=file:{file}\n"
                f"sasl.login.callback.handler.class={MODULE}.oauthbearer.OAuthBearerLoginCallbackHandler\n"
                f"sasl.jaas.config={MODULE}.oauthbearer.OAuthBearerLoginModule required;\n")
    options = ["--bootstrap-server", nodes.bootstrap, "--command-config", properties]
    nodes.klamm("topic", "create", "by-token", *options)
    tool = ["java", "-Xmx256m", "-XX:TieredStopAtLevel=1", f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file:{file}",
            "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", os.path.join(install.kafka(), "*"), "org.apache.kafka.tools.TopicCommand"]
    done = subprocess.run([*tool, *options, "--list"], capture_output=True, text=True, timeout=90, check=False)
    assert "by-token" in done.stdout, f"{done.stdout}{done.stderr[-600:]}"
    return ""


def renews_tokens(nodes):
    """A command and the brokers run for longer than their tokens last: they get new ones, and nobody is refused."""
    file, properties = os.path.join(nodes.directory, "short.jwt"), os.path.join(nodes.directory, "short.properties")
    with open(properties, "w", encoding="utf-8") as f:
        f.write(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=file:{file}\n")
    options = ["--bootstrap-server", nodes.bootstrap, "--command-config", properties]
    short = tokens.Renewed(nodes.issuer, "alice", file, TOKEN_SECONDS)
    try:
        nodes.klamm("topic", "create", "renewed", "-r", "3", *options)
        reader = subprocess.Popen([nodes.binary, "consume", "renewed", "-s", "-n", "2", *options], stdout=subprocess.PIPE, text=True)
        nodes.klamm("produce", "renewed", *options, text="first\n")
        time.sleep(3 * TOKEN_SECONDS)
        nodes.klamm("produce", "renewed", *options, text="second\n")
        said, _ = reader.communicate(timeout=30)
    finally:
        short.stop()
    assert "first" in said and "second" in said, said
    assert nodes.endpoint.given >= 6, f"the brokers have got {nodes.endpoint.given} tokens"
    signs = ("refused", "authentication failed", "cannot authenticate")
    refused = [line for line in nodes.log().splitlines() if any(sign in line for sign in signs)]
    assert not refused, refused[-3:]
    return f"{nodes.endpoint.given} tokens for the brokers"


def by_delegation_token(nodes):
    """Kafka's tools and Klamm's make delegation tokens, and renew and end those of the other. Who has one is in, and gets no other one."""
    def user(name, password, more=""):
        file = os.path.join(nodes.directory, f"{name}.properties")
        with open(file, "w", encoding="utf-8") as f:
            f.write("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"
                    f'sasl.jaas.config={MODULE}.scram.ScramLoginModule required username="{name}" password="{password}"{more};\n')
        return ["--bootstrap-server", nodes.bootstrap, "--command-config", file]

    def kafka(name, *arguments):
        tool = ["java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
                "-cp", os.path.join(install.kafka(), "*"), f"org.apache.kafka.tools.{name}"]
        done = subprocess.run([*tool, *arguments], capture_output=True, text=True, timeout=90, check=False)
        return done.stdout + done.stderr

    def klamm(*arguments):
        done = subprocess.run([nodes.binary, "kafka-delegation-tokens", *arguments], capture_output=True, text=True, timeout=60, check=False)
        return done.stdout + done.stderr

    alice = user("alice", "alice-secret")
    for make, change in ((klamm, lambda *rest: kafka("DelegationTokenCommand", *rest)), (lambda *rest: kafka("DelegationTokenCommand", *rest), klamm)):
        said = make(*alice, "--create", "--max-life-time-period", "-1", "--renewer-principal", "User:bob")
        assert "Created delegation token with tokenId" in said, said
        name, hmac, owner, requester, renewers, *_ = said.strip().splitlines()[-1].split()
        assert (owner, requester, renewers) == ("User:alice", "User:alice", "[User:bob]"), said
        # Kafka's tool shows nothing if nobody is named.
        assert name in change(*alice, "--describe", "--owner-principal", "User:alice"), "it is shown"
        worker = user(name, hmac, ' tokenauth="true"')
        nodes.klamm("topic", "list", *worker)
        assert "rror" not in kafka("TopicCommand", *worker, "--list"), "Java's client is in"
        refused = make(*worker, "--create", "--max-life-time-period", "-1")
        assert "not allowed" in refused.lower() or "NOT_ALLOWED" in refused, refused
        assert "Completed renew operation" in change(*alice, "--renew", "--hmac", hmac, "--renew-time-period", "60000")
        assert "Completed expire operation" in change(*alice, "--expire", "--hmac", hmac, "--expiry-time-period", "-1")
        nodes.klamm("topic", "list", *worker, code=1)
    return ""


def keeps_secrets(log):
    """Nothing that was logged has a password in it."""
    told = [line for line in log.splitlines() if "-secret" in line or "eyJ" in line]
    assert not told, told[:3]
    return f"{len(log.splitlines())} lines"


def run(options, work, table):
    """Runs the checks, with each way in which brokers log in at each other."""
    argvs = clients(table)
    binary = os.path.abspath(options.broker)
    reason = kerberos.missing(binary)
    if reason:
        table.skip("Kerberos", reason)
    else:
        def attempt_with_tickets(check, function, client="kerberos"):
            cross.attempt(table, client, check, function, language="logins")

        for check, function in kerberos.CHECKS.items():
            attempt_with_tickets(check, lambda function=function: function(binary, work))
        try:
            log_in_with_tickets(binary, work, argvs, attempt_with_tickets)
        except (BrokerError, AssertionError) as error:
            table.add(cross.Result("logins", "kerberos", "", "(node)", "failed", 0.0, str(error)))
    for between in ("SCRAM-SHA-256", "PLAIN", "OAUTHBEARER"):
        nodes = Secured(work, options.broker, between)
        label = f"brokers by {between}"

        def attempt(check, function, client=label):
            cross.attempt(table, client, check, function, language="logins")

        try:
            nodes.start()
            if between == "OAUTHBEARER":
                attempt("tokens-are-renewed", lambda: renews_tokens(nodes))
            attempt("users", lambda: users(nodes))
            nodes.admin("user", "add", "alice", text="alice-secret\n")
            # Clients mostly wait.
            with ThreadPoolExecutor(3) as pool:
                list(pool.map(lambda client: log_in_by_each(nodes, client, *argvs[client], attempt), argvs))
            if between == "SCRAM-SHA-256":
                attempt("logs-in-by-oauthbearer", lambda: by_token(nodes))
                attempt("logs-in-by-delegation-token", lambda: by_delegation_token(nodes))
            time.sleep(2 * REAUTH_MS / 1000)
            attempt("logins-are-renewed", lambda: nodes.admin("topic", "list") and "")
            log = nodes.stop()
            attempt("no-password-in-logs", lambda: keeps_secrets(log))
        except (BrokerError, AssertionError) as error:
            table.add(cross.Result("logins", label, "", "(nodes)", "failed", 0.0, str(error)))
        finally:
            nodes.kill()
