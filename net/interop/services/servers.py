"""The real servers that connectors are tested with. Each listens on loopback, has a new data directory, and is killed at exit.

A server that is not installed comes from conda-forge or Debian. If that is not possible, the check is skipped.
"""

import glob
import http.client
import os
import pwd
import shutil
import signal
import subprocess
import tempfile
import time
from typing import Any, Mapping, Optional, Sequence

from support import SECONDS_MAX, WORK, request

from check import AT_EXIT, Skip
from harness import install
from harness.broker import free_port

HOST = "127.0.0.1"
#: PostgreSQL and OpenSearch refuse to run as root.
UNPRIVILEGED = pwd.getpwnam("nobody") if os.geteuid() == 0 else None


def conda(label: str, *packages: str) -> str:
    """Installs packages of conda-forge where an unprivileged user can read them, and returns their prefix."""
    directory = os.path.join("/var/cache/klamm-interop" if UNPRIVILEGED else install.cache(), f"conda-{label}")
    prefix = os.path.join(directory, "prefix")
    create = ["create", "-q", "-y", "-p", prefix, "-c", "conda-forge", *packages]
    try:
        install.once(directory, install.fingerprint(*packages),
                     lambda: install.command([install.need("micromamba"), *create], f"installing {' '.join(packages)}"))
    except install.Missing as reason:
        raise Skip(str(reason)) from reason
    return prefix


class Certificates:
    """PEM files of a new authority (`ca`), and of a certificate for localhost and 127.0.0.1 (`certificate`, `key`)."""

    def __init__(self, directory: Optional[str] = None) -> None:
        directory = tempfile.mkdtemp(dir=directory or WORK)
        os.chmod(directory, 0o755)
        self.ca, self.certificate, self.key = (os.path.join(directory, name) for name in ("ca.pem", "server.pem", "server.key"))
        new = [install.need("openssl"), "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2"]
        signed = ["-CA", self.ca, "-CAkey", "ca.key", "-addext", f"subjectAltName=DNS:localhost,IP:{HOST}",
                  "-addext", "basicConstraints=CA:FALSE"]
        install.command([*new, "-subj", "/CN=Test CA", "-keyout", "ca.key", "-out", self.ca], "openssl", cwd=directory)
        install.command([*new, "-subj", "/CN=localhost", "-keyout", self.key, "-out", self.certificate, *signed], "openssl", cwd=directory)


class Process:
    """A server that can be killed and started again on the same port and data."""

    def __init__(self, is_unprivileged: bool = False) -> None:
        self.port = free_port()
        self.directory = tempfile.mkdtemp(prefix="klamm-server-")
        self.data = os.path.join(self.directory, "data")
        self.owner = UNPRIVILEGED if is_unprivileged else None
        self.command: list[str] = []
        self.variables: dict[str, str] = {}
        self.process: Optional["subprocess.Popen[bytes]"] = None
        self.own(self.directory)
        AT_EXIT.callback(self.remove)

    def own(self, path: str) -> str:
        """Gives a file to the server's user."""
        if self.owner:
            os.chown(path, self.owner.pw_uid, self.owner.pw_gid)
        return path

    def adopt(self, path: str) -> str:
        """A private copy of a file in the server's directory."""
        copy = shutil.copy(path, self.directory)
        os.chmod(copy, 0o600)
        return self.own(copy)

    def options(self) -> dict[str, Any]:
        """How the server's programs are run."""
        user = {"user": self.owner.pw_uid, "group": self.owner.pw_gid} if self.owner else {}
        return {"cwd": self.directory, "env": {**os.environ, "HOME": self.directory, **self.variables}, **user}

    def is_ready(self) -> bool:
        """Whether it answers."""
        raise NotImplementedError

    def start(self) -> None:
        """Starts it, and waits until it answers."""
        with open(os.path.join(self.directory, "log"), "ab") as log:
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, **self.options())
        limit = time.monotonic() + 5 * SECONDS_MAX
        while not self.is_ready():
            if self.process.poll() is not None or time.monotonic() > limit:
                raise AssertionError(f"{self.command[0]} did not start: {self.log()[-2000:]}")
            time.sleep(0.2)

    def log(self) -> str:
        """Its output so far."""
        with open(os.path.join(self.directory, "log"), encoding="utf-8", errors="replace") as file:
            return file.read()

    def kill(self) -> None:
        """kill -9."""
        if self.process is not None:
            self.process.kill()
            self.process.wait()

    def restart(self) -> None:
        """kill -9, and a new start."""
        self.kill()
        self.start()

    def remove(self) -> None:
        """Kills it, and deletes its data."""
        self.kill()
        shutil.rmtree(self.directory, ignore_errors=True)

    def __enter__(self) -> Any:
        return self

    def __exit__(self, *_: object) -> None:
        self.remove()


class Database(Process):
    """A SQL server, with the empty database `test` and an administrator that needs a password over TCP."""

    user = ""
    password = "secret"
    database = "test"

    def client(self, database: Optional[str] = None) -> list[str]:
        """The command that runs the statements on its standard input, and prints rows with tabs between the columns."""
        raise NotImplementedError

    def sql(self, statements: str, database: Optional[str] = None) -> list[list[str]]:
        """Runs statements as the administrator, and returns the rows as text. NULL is "NULL"."""
        done = subprocess.run(self.client(database), input=statements, capture_output=True, encoding="utf-8", errors="replace",
                              timeout=5 * SECONDS_MAX, check=False)
        if done.returncode != 0:
            raise AssertionError(f"{statements[:200]}: {done.stderr[-1000:]}")
        return [line.split("\t") for line in done.stdout.split("\n")[:-1]]

    def answers(self, database: str) -> bool:
        """Whether a query succeeds."""
        return subprocess.run(self.client(database), input=b"SELECT 1", capture_output=True, check=False).returncode == 0


class Postgres(Database):
    """PostgreSQL with `wal_level=logical` and SCRAM. `settings` are further parameters."""

    user = "postgres"

    def __init__(self, settings: Optional[Mapping[str, Any]] = None, tls: Optional[Certificates] = None) -> None:
        super().__init__(is_unprivileged=True)
        installed = sorted(glob.glob("/usr/lib/postgresql/*/bin/initdb"))
        #: The directory of psql and pgbench.
        self.programs = os.path.dirname(installed[-1]) if installed else os.path.join(conda("postgresql", "postgresql"), "bin")
        self.url = f"jdbc:postgresql://{HOST}:{self.port}/{self.database}"
        install.command([f"{self.programs}/initdb", "--auth-local=trust", "--auth-host=scram-sha-256", "-U", self.user, "-E", "UTF8",
                         "--no-locale", "--no-sync", self.data], "initdb", install.Broken, **self.options())
        secure = {"ssl": "on", "ssl_cert_file": self.adopt(tls.certificate), "ssl_key_file": self.adopt(tls.key)} if tls else {}
        parameters = {"wal_level": "logical", "fsync": "off", "timezone": "UTC", **secure, **(settings or {})}
        self.command = [f"{self.programs}/postgres", "-D", self.data, "-p", str(self.port), "-h", HOST, "-k", self.directory,
                        *(f"--{key}={value}" for key, value in parameters.items())]
        self.start()
        self.sql(f"ALTER USER {self.user} PASSWORD '{self.password}'; CREATE DATABASE {self.database}", "postgres")

    def client(self, database: Optional[str] = None) -> list[str]:
        return [f"{self.programs}/psql", "-XqAt", "-F", "\t", "-P", "null=NULL", "-v", "ON_ERROR_STOP=1", "-h", self.directory,
                "-p", str(self.port), "-U", self.user, database or self.database]

    def is_ready(self) -> bool:
        return self.answers("postgres")

    def kill(self) -> None:
        """An immediate shutdown, which is a crash of all its processes. After kill -9 its children would outlive it."""
        if self.process is not None:
            self.process.send_signal(signal.SIGQUIT)
            self.process.wait()


class MysqlProtocol(Database):
    """What MySQL and MariaDB have in common."""

    user = "admin"

    def launch(self, program: str, scheme: str, arguments: Sequence[str], tls: Optional[Certificates]) -> None:
        """Starts an initialised server, and creates the database and the administrator."""
        self.url = f"jdbc:{scheme}://{HOST}:{self.port}/{self.database}"
        secure = [f"--ssl-ca={tls.ca}", f"--ssl-cert={tls.certificate}", f"--ssl-key={tls.key}"] if tls else []
        self.command = [program, *self.common(), f"--bind-address={HOST}", f"--port={self.port}", f"--socket={self.directory}/socket",
                        "--server-id=1", "--skip-name-resolve", "--character-set-server=utf8mb4", "--default-time-zone=+00:00",
                        "--performance-schema=OFF", "--innodb-flush-log-at-trx-commit=2", "--sync-binlog=0", *secure, *arguments]
        self.start()
        self.sql(f"CREATE DATABASE {self.database}; CREATE USER {self.user} IDENTIFIED BY '{self.password}'; "
                 f"GRANT ALL ON *.* TO {self.user} WITH GRANT OPTION", "mysql")

    def common(self) -> list[str]:
        """The first arguments of the server and of its initialisation."""
        return ["--no-defaults", f"--user={pwd.getpwuid(os.geteuid()).pw_name}", f"--datadir={self.data}"]

    def client(self, database: Optional[str] = None) -> list[str]:
        return [f"{mysql_prefix()}/bin/mysql", "--no-defaults", "-BN", "--binary-mode", "--default-character-set=utf8mb4", "-uroot",
                f"--socket={self.directory}/socket", database or self.database]

    def is_ready(self) -> bool:
        return self.answers("mysql")


def mysql_prefix() -> str:
    """Where MySQL and its client are installed."""
    return conda("mysql", "mysql-server=8.4", "mysql-client=8.4")


class Mysql(MysqlProtocol):
    """MySQL 8.4 with a binlog and GTIDs. `arguments` are further options."""

    def __init__(self, *arguments: str, tls: Optional[Certificates] = None) -> None:
        super().__init__()
        program = f"{mysql_prefix()}/bin/mysqld"
        install.command([program, *self.common(), "--initialize-insecure"], "initialising MySQL", install.Broken)
        self.launch(program, "mysql", ["--mysqlx=OFF", "--gtid-mode=ON", "--enforce-gtid-consistency=ON", *arguments], tls)


class Mariadb(MysqlProtocol):
    """Debian's MariaDB. `arguments` are further options."""

    def __init__(self, *arguments: str, tls: Optional[Certificates] = None) -> None:
        super().__init__()
        if not shutil.which("mariadb-install-db"):
            install.command([install.need("apt-get"), "update", "-q"], "apt-get update")
            install.command(["apt-get", "install", "-qy", "--no-install-recommends", "mariadb-server-core", "mariadb-client-core"],
                            "installing MariaDB")
        install.command(["mariadb-install-db", *self.common(), "--auth-root-authentication-method=normal", "--skip-test-db"],
                        "initialising MariaDB", install.Broken)
        self.launch("/usr/sbin/mariadbd", "mariadb", arguments, tls)


class WebServer(Process):
    """A server whose `url` speaks HTTP."""

    url = ""

    def status(self, path: str) -> int:
        """The status of a GET, or 0 without a response."""
        try:
            return request("GET", self.url + path).status
        except (OSError, http.client.HTTPException):
            return 0


class S3(WebServer):
    """MinIO, with the empty bucket `test`."""

    access_key = "test-access-key"
    secret_key = "test-secret-key"
    region = "us-east-1"
    bucket = "test"

    def __init__(self) -> None:
        super().__init__()
        self.url = f"http://{HOST}:{self.port}"
        os.makedirs(os.path.join(self.data, self.bucket))
        self.variables = {"MINIO_ROOT_USER": self.access_key, "MINIO_ROOT_PASSWORD": self.secret_key, "MINIO_UPDATE": "off",
                          "MINIO_BROWSER": "off", "MINIO_CI_CD": "on"}
        self.command = [f"{conda('minio', 'minio-server')}/bin/minio", "server", "--address", f"{HOST}:{self.port}", self.data]
        self.start()

    def is_ready(self) -> bool:
        return self.status("/minio/health/cluster") == 200


class OpenSearch(WebServer):
    """One node of OpenSearch, without the security plugin."""

    def __init__(self) -> None:
        super().__init__(is_unprivileged=True)
        self.url = f"http://{HOST}:{self.port}"
        prefix = conda("opensearch", "opensearch")
        home = os.path.join(prefix, "libexec", "opensearch")
        os.makedirs(os.path.join(home, "plugins"), exist_ok=True)
        config = self.own(shutil.copytree(os.path.join(home, "config"), os.path.join(self.directory, "config")))
        with open(os.path.join(config, "jvm.options"), "w", encoding="utf-8") as options:
            options.write("-Xms512m\n-Xmx512m\n-XX:+UseSerialGC\n-XX:TieredStopAtLevel=1\n-javaagent:agent/opensearch-agent.jar\n"
                          "--add-opens=java.base/java.nio=ALL-UNNAMED\n")
        for path in glob.glob(f"{config}/**", recursive=True):
            self.own(path)
        self.variables = {"OPENSEARCH_JAVA_HOME": f"{prefix}/lib/jvm", "OPENSEARCH_PATH_CONF": config, "OPENSEARCH_TMPDIR": self.directory}
        settings = {"discovery.type": "single-node", "network.host": HOST, "http.port": self.port, "transport.port": free_port(),
                    "path.data": self.data, "path.logs": f"{self.directory}/logs", "cluster.routing.allocation.disk.threshold_enabled": "false"}
        self.command = [f"{home}/bin/opensearch", *(f"-E{key}={value}" for key, value in settings.items())]
        self.start()

    def is_ready(self) -> bool:
        return self.status("/_cluster/health?wait_for_status=yellow&timeout=1s") == 200


class Valkey(Process):
    """Valkey, which needs a password and syncs every write. With `tls`, `tls_port` is a second port."""

    password = "secret"

    def __init__(self, tls: Optional[Certificates] = None) -> None:
        super().__init__()
        self.programs = f"{conda('valkey', 'valkey-server')}/bin"
        self.tls_port = free_port()
        secure = ["--tls-port", str(self.tls_port), "--tls-cert-file", tls.certificate, "--tls-key-file", tls.key,
                  "--tls-auth-clients", "no"] if tls else []
        self.command = [f"{self.programs}/valkey-server", "--bind", HOST, "--port", str(self.port), "--requirepass", self.password,
                        "--appendonly", "yes", "--appendfsync", "always", *secure]
        self.start()

    def run(self, *command: str) -> list[str]:
        """The lines of a command's reply."""
        client = [f"{self.programs}/valkey-cli", "-h", HOST, "-p", str(self.port), "-a", self.password, "--no-auth-warning", "--raw"]
        return subprocess.run([*client, *command], capture_output=True, encoding="utf-8", errors="replace", check=False).stdout.splitlines()

    def is_ready(self) -> bool:
        return self.run("PING") == ["PONG"]
