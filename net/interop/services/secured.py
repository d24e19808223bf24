"""`klamm serve --secure` with all services, and its users."""

import json
import os
import ssl
import tempfile

from support import WORK, Server, klamm, request, write

from check import until

SERVICES = ["registry", "rest", "connect", "sql", "balancer"]
#: A request that each service answers for every user, or refuses with 403.
PATHS = {"registry": "/subjects", "rest": "/topics", "connect": "/connectors", "sql": "/info", "balancer": "/kafkacruisecontrol/user_tasks"}


class Secured(Server):
    """It has a home directory of its own, so its profile is the default."""

    def __init__(self, *arguments, services=SERVICES, settings=None, home=None):
        self.home = home or tempfile.mkdtemp(dir=WORK)
        self.variables = {"XDG_CONFIG_HOME": self.home, "TMPDIR": self.home, "CONNECT_KLAMM_ALLOWED_DIRECTORIES": WORK}
        config = ["--config", write(f"{self.home}/server.properties", settings)] if settings else []
        super().__init__("serve", "--secure", "--listen", "127.0.0.1:0", "--data", f"{self.home}/data", *config, *arguments,
                         *(f"--with={name}=127.0.0.1:0" for name in services), variables=self.variables)
        self.urls, self.files = self.ready.get("services", {}), os.path.join(self.home, "data", "security")
        self.tls = self.context()

    def context(self):
        return ssl.create_default_context(cafile=f"{self.files}/ca.pem")

    def klamm(self, *arguments, **options):
        done = klamm(*arguments, variables=self.variables, **options)
        return done.stdout if done.returncode == 0 else done.stdout + done.stderr

    def add(self, user, *roles):
        self.klamm("user", "add", user, *(f"--role={role}" for role in roles), text="secret\n")

    def call(self, user, method, service, path, body=None, **options):
        """`service` is a name or a URL."""
        return request(method, self.urls.get(service, service) + path, body, user=user and f"{user}:secret", **{"tls": self.tls, **options})

    def sql(self, user, statements, status=200):
        body = {"ksql": statements, "streamsProperties": {"auto.offset.reset": "earliest"}}
        return self.call(user, "POST", "sql", "/ksql", body, status=status).body.decode()

    def records(self, topic):
        return self.klamm("consume", topic, "-s", "-e").splitlines()

    def audited(self, **fields):
        """Waits for an entry of the audit log whose fields contain these texts."""
        def found():
            return [entry for entry in map(json.loads, self.records("_klamm_audit")) if all(text in entry[key] for key, text in fields.items())]
        return until(found, f"an audit entry with {fields}", seconds=60, pause=0.5)[0]

    def separate(self, service, login, **settings):
        """A service in a process of its own, with these client properties."""
        trust = {"ssl.truststore.type": "PEM", "ssl.truststore.location": f"{self.files}/ca.pem"}
        prefixes = {"registry": ["kafkastore."], "rest": ["client."], "connect": ["", "producer.", "consumer.", "admin."]}.get(service, [""])
        client = {prefix + key: value for prefix in prefixes for key, value in {"security.protocol": "SASL_SSL", **trust, **login}.items()}
        host = {"listeners": "https://127.0.0.1:0", "ssl.keystore.type": "PEM", "ssl.keystore.location": f"{self.files}/server.pem",
                "authentication.method": "CLUSTER", **trust}
        return Server(service, "serve", "-b", self.ready["address"], "--config", write("service.properties", {**client, **host, **settings}))
