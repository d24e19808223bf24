"""Logins with tickets of Kerberos: MIT's key distribution centre on loopback, and a `klamm` that was built with `--features gssapi`."""

import glob
import os
import shutil
import subprocess
import sys
import tempfile

from harness import install
from harness import cluster
from harness.broker import BrokerError, free_port, wait_ready

REALM = "KLAMM.TEST"
PROGRAMS = ("kdb5_util", "krb5kdc", "kadmin.local")
MODULE = "com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true"


class Realm:
    """A realm of its own, with a keytab for each principal."""

    def __init__(self, work):
        self.directory, self.port = tempfile.mkdtemp(prefix="kerberos-", dir=work), free_port()
        self.config = self.write("krb5.conf", f"""[libdefaults]
 default_realm = {REALM}
 dns_lookup_kdc = false
 dns_lookup_realm = false
 dns_canonicalize_hostname = false
 rdns = false
 udp_preference_limit = 1
[realms]
 {REALM} = {{
  kdc = 127.0.0.1:{self.port}
 }}
""")
        profile = self.write("kdc.conf", f"""[kdcdefaults]
 kdc_listen = 127.0.0.1:{self.port}
 kdc_tcp_listen = 127.0.0.1:{self.port}
[realms]
 {REALM} = {{
  database_name = {self.directory}/principals
  key_stash_file = {self.directory}/stash
 }}
""")
        self.environment = {**os.environ, "KRB5_CONFIG": self.config, "KRB5_KDC_PROFILE": profile, "PATH": f"{os.environ['PATH']}:/usr/sbin"}
        self.run("kdb5_util", "create", "-s", "-r", REALM, "-P", "master-secret")
        self.process = subprocess.Popen(["krb5kdc", "-n", "-r", REALM], env=self.environment, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                                        stderr=subprocess.DEVNULL)

    def write(self, name, text):
        """A file of the realm; its path."""
        path = os.path.join(self.directory, name)
        with open(path, "w", encoding="utf-8") as f:
            f.write(text)
        return path

    def run(self, *command):
        """One of Kerberos' commands."""
        done = subprocess.run(command, env=self.environment, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 0, f"{command[0]}: {done.stderr[-300:]}"

    def keytab(self, name):
        """A new principal; the file with its keys."""
        path = os.path.join(self.directory, f"{name.replace('/', '-')}.keytab")
        self.run("kadmin.local", "-r", REALM, "-q", f"addprinc -randkey {name}")
        self.run("kadmin.local", "-r", REALM, "-q", f"ktadd -k {path} {name}")
        return path

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


def missing(binary):
    """Why this cannot be tried here; `None` if it can."""
    path = f"{os.environ['PATH']}:/usr/sbin"
    absent = [program for program in PROGRAMS if not shutil.which(program, path=path)]
    if absent:
        return f"{', '.join(absent)} is missing (apt-get install krb5-kdc krb5-admin-server)"
    with tempfile.NamedTemporaryFile("w", suffix=".properties") as file:
        file.write(properties("/none", "/none", 1, 2))
        file.flush()
        said = subprocess.run([binary, "serve", "--config", file.name, "--check"], capture_output=True, text=True, timeout=60, check=False)
    return "klamm was built without --features gssapi" if "--features gssapi" in said.stdout + said.stderr else None


def properties(directory, keytab, port, over_tls):
    """The file of the node."""
    login = f'gssapi.sasl.jaas.config={MODULE} keyTab="{keytab}" principal="kafka/localhost@{REALM}";'
    return f"""node.id=1
listeners=CLIENTS://localhost:{port},SECURED://localhost:{over_tls}
listener.security.protocol.map=CLIENTS:SASL_PLAINTEXT,SECURED:SASL_SSL
sasl.enabled.mechanisms=GSSAPI
listener.name.clients.{login}
listener.name.secured.{login}
ssl.keystore.location={directory}/certificates/server.pem
sasl.kerberos.principal.to.local.rules=RULE:[1:$1]/L
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:alice
log.dirs={directory}/data
"""


def make_certificates(binary, realm):
    """The directory with certificates for this machine."""
    directory = os.path.join(realm.directory, "certificates")
    subprocess.run([binary, "storage", "certificates", "--directory", directory], stdout=subprocess.DEVNULL, timeout=60, check=True)
    return directory


class Node:
    """A node of the realm."""

    def __init__(self, binary, realm, keytab, **variables):
        self.realm, self.port, self.over_tls = realm, free_port(), [free_port()]
        self.bootstrap, self.environment = f"localhost:{self.port}", realm.environment
        self.certificates = make_certificates(binary, realm)
        self.log = os.path.join(realm.directory, f"node-{self.port}.log")
        file = realm.write("server.properties", properties(realm.directory, keytab, self.port, *self.over_tls))
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([binary, "serve", "--config", file], env={**realm.environment, **variables}, stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log, cwd=realm.directory)

    def said(self):
        """What it has logged."""
        with open(self.log, encoding="utf-8") as log:
            return log.read()

    def tool(self, name, keytab, *arguments):
        """Kafka's `kafka-topics` for somebody with this keytab; what it prints."""
        client = self.realm.write(f"{name}.properties", f"""security.protocol=SASL_PLAINTEXT
sasl.mechanism=GSSAPI
sasl.kerberos.service.name=kafka
sasl.jaas.config={MODULE} keyTab="{keytab}" principal="{name}@{REALM}";
""")
        java = ["java", "-Xmx256m", "-XX:TieredStopAtLevel=1", f"-Djava.security.krb5.conf={self.realm.config}",
                "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", os.path.join(install.kafka(), "*"), "org.apache.kafka.tools.TopicCommand"]
        done = subprocess.run([*java, "--bootstrap-server", f"localhost:{self.port}", "--command-config", client, *arguments],
                              capture_output=True, text=True, timeout=120, check=False)
        return done.stdout + done.stderr

    def __enter__(self):
        try:
            wait_ready(self.process, "localhost", self.port, 60, self.log)
        except BrokerError:
            self.process.kill()
            raise
        return self

    def __exit__(self, *_):
        self.process.terminate()
        try:
            self.process.wait(30)
        except subprocess.TimeoutExpired:
            self.process.kill()
            raise


def log_in(binary, work):
    """Alice's ticket lets her in as `User:alice`; Bob is known, too, and may do nothing; who has no key of the realm stays out."""
    with Realm(work) as realm:
        alice, bob = realm.keytab("Alice"), realm.keytab("bob")
        with Node(binary, realm, realm.keytab("kafka/localhost")) as node:
            said = node.tool("Alice", alice, "--create", "--topic", "tickets")
            assert "Created topic tickets" in said, said[-800:]
            assert "tickets" in node.tool("Alice", alice, "--list")
            said = node.tool("bob", bob, "--create", "--topic", "others")
            assert "uthorization" in said, said[-800:]
            assert "tickets" not in node.tool("bob", alice, "--list"), "that keytab has no key of his"
    return ""


def wrong_key(binary, work):
    """A node does not start without its own key. With an old one it refuses the tickets, and says why."""
    with Realm(work) as realm:
        alice, service = realm.keytab("Alice"), realm.keytab("kafka/localhost")
        other = Node(binary, realm, alice)
        assert other.process.wait(60) != 0 and f"a key for kafka/localhost@{REALM}" in other.said(), other.said()
        old = shutil.copy(service, f"{service}.old")
        realm.keytab("kafka/localhost")
        with Node(binary, realm, old) as node:
            said = node.tool("Alice", alice, "--list")
            assert "SaslAuthenticationException" in said and "its key is not in" in node.said(), said + node.said()
    return ""


class Member(cluster.Node):
    """A node of a cluster that speaks nothing but GSSAPI. Kerberos knows machines by their names."""

    def __init__(self, realm, *arguments):
        super().__init__(*arguments)
        self.realm = realm

    def configure(self, voters):
        super().configure(voters)
        with open(self.properties, encoding="utf-8") as file:
            text = file.read().replace("127.0.0.1", "localhost")
        with open(self.properties, "w", encoding="utf-8") as file:
            file.write(text)

    def command(self):
        return super().command()[0], self.realm.environment

    def await_ready(self):
        """Where TLS is spoken, nobody answers the usual question: the first command waits instead."""
        if "SASL_SSL" in self.settings["listener.security.protocol.map"]:
            self.ready_seconds = 0.0
        else:
            super().await_ready()


def klamm(binary, realm, address, lines, *arguments, **variables):
    """One of Klamm's own commands with these settings of a client; its exit code, and what it prints."""
    file = realm.write("own.properties", lines if "security.protocol" in lines else "security.protocol=SASL_PLAINTEXT\n" + lines)
    command = [binary, *arguments, "--bootstrap-server", address, "--command-config", file]
    done = subprocess.run(command, env={**realm.environment, **variables}, input="ticket\n", capture_output=True, text=True, timeout=120, check=False)
    return done.returncode, done.stdout + done.stderr


def own_commands(binary, work):
    """Klamm's commands log in with a keytab or with the tickets of `kinit`. Else they say which setting to change."""
    with Realm(work) as realm:
        alice, cache = realm.keytab("Alice"), f"{realm.directory}/tickets"
        with Node(binary, realm, realm.keytab("kafka/localhost")) as node:
            def said(lines, *arguments, **variables):
                return klamm(binary, realm, f"localhost:{node.port}", lines, *(arguments or ("topic", "list")), **variables)

            module = f'sasl.jaas.config={MODULE} keyTab="{alice}" principal="{{}}@{REALM}";\n'
            assert said(module.format("Alice"), "topic", "create", "tickets") == (0, "Created topic tickets with 1 partition.\n")
            no_cache = {"KRB5CCNAME": f"FILE:{cache}"}
            code, text = said("", **no_cache)
            assert code == 1 and "run kinit" in text, text
            realm.run("kinit", "-c", cache, "-k", "-t", alice, "Alice")
            for lines in ("", "sasl.mechanism=GSSAPI\nsasl.kerberos.service.name=kafka\n"):
                code, text = said(lines, **no_cache)
                assert code == 0 and "tickets" in text, text
            code, text = said("sasl.kerberos.service.name=broker\n", **no_cache)
            assert code == 1 and "sasl.kerberos.service.name" in text, text
            code, text = said(module.format("bob"))
            assert code == 1 and "cannot get a ticket for bob" in text and "keyTab" in text, text
    return ""


def nodes(binary, work, protocol="SASL_PLAINTEXT"):
    """Brokers and controllers log in at each other with their keytabs, and replicate."""
    with Realm(work) as realm:
        alice, service = realm.keytab("Alice"), realm.keytab("kafka/localhost")
        files = make_certificates(binary, realm)
        settings = {
            "listener.security.protocol.map": f"PLAINTEXT:{protocol},CONTROLLER:{protocol}", "sasl.enabled.mechanisms": "GSSAPI",
            "ssl.keystore.location": f"{files}/server.pem", "ssl.truststore.location": f"{files}/ca.pem",
            "sasl.mechanism.inter.broker.protocol": "GSSAPI", "sasl.mechanism.controller.protocol": "GSSAPI", "sasl.kerberos.service.name": "kafka", "connections.max.reauth.ms": 1000,
            **{f"listener.name.{name}.gssapi.sasl.jaas.config": f'{MODULE} keyTab="{service}" principal="kafka/localhost@{REALM}";'
               for name in ("plaintext", "controller")},
        }
        members = cluster.Cluster(work, binary, settings=settings, node=lambda *arguments: Member(realm, *arguments))
        try:
            members.start()
            address = f"localhost:{members.nodes[0].port}"
            lines = f'security.protocol={protocol}\nssl.truststore.location={files}/ca.pem\n' \
                    f'sasl.jaas.config={MODULE} keyTab="{alice}" principal="Alice@{REALM}";\n'
            for command in (("topic", "create", "copied", "--replication-factor", "3"), ("produce", "copied")):
                code, text = klamm(binary, realm, address, lines, *command)
                assert code == 0, text
            code, text = klamm(binary, realm, address, lines, "consume", "copied", "--from-beginning", "--count", "1")
            assert code == 0 and "ticket" in text, text
        finally:
            members.kill()
    return ""


def ended_ticket(binary, work):
    """A node whose clock is three days ahead refuses tickets, which are for a day, and says why."""
    library = glob.glob("/usr/lib/*/faketime/libfaketime.so.1")
    if not library:
        raise install.Missing("libfaketime is missing (apt-get install libfaketime)")
    with Realm(work) as realm:
        alice = realm.keytab("Alice")
        with Node(binary, realm, realm.keytab("kafka/localhost"), LD_PRELOAD=library[0], FAKETIME="+3d", FAKETIME_DONT_FAKE_MONOTONIC="1") as node:
            said = node.tool("Alice", alice, "--list")
            assert "SaslAuthenticationException" in said and "the ticket has expired" in node.said(), said + node.said()
    return ""


def with_library():
    """kafka-python with the library that it needs for tickets."""
    return install.python("kafka-kerberos", "kafka-python==3.0.12", "gssapi==1.12.0")


def with_plugin():
    """Python, for a kcat that finds what its library needs for tickets."""
    if not glob.glob("/usr/lib/*/sasl2/libgssapiv2.so*") or not shutil.which("kinit"):
        raise install.Missing("kcat needs more for tickets (apt-get install libsasl2-modules-gssapi-mit krb5-user)")
    return sys.executable


#: Clients that log in with tickets, and what they need for it in the place of their usual program. The others have no GSSAPI:
#: confluent-kafka's packages are built without it.
CLIENTS = {"java": None, "franz-go": None, "kafka-python 3": with_library, "kcat": with_plugin}

#: Checks by their names.
CHECKS = {
    "users-by-gssapi": log_in, "own-commands-gssapi": own_commands, "nodes-gssapi": nodes,
    "nodes-gssapi-tls": lambda binary, work: nodes(binary, work, "SASL_SSL"), "wrong-key-gssapi": wrong_key, "ended-ticket-gssapi": ended_ticket,
}
