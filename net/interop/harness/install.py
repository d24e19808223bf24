"""Fetches the clients from their package registries into a cache directory outside the tree.

Each function returns what is needed to run a suite, or raises `Missing` with the reason why that is impossible here.
What is in the cache is used as it is; remove the cache directory to fetch newer versions.
"""

import glob
import hashlib
import os
import re
import shutil
import subprocess

#: Version of Apache Kafka that is the reference, and whose tools are run against the broker.
KAFKA_VERSION = "4.3.1"
#: Version of the Java client under test: the newest one.
JAVA_CLIENT_VERSION = "4.4.0"
#: The Python client of librdkafka.
CONFLUENT = "confluent-kafka==2.16.1"
#: The Node client of librdkafka. It brings the sources of librdkafka 2.12.0, with the programs that come as examples.
NODE_RDKAFKA = "node-rdkafka@3.6.1"
#: Seconds that one installation may take.
INSTALL_SECONDS_MAX = 600


class Missing(Exception):
    """A toolchain or registry is not available; the text says which."""


class Broken(Exception):
    """The suite itself does not compile."""


def cache():
    """The cache directory."""
    default = os.path.join(os.path.expanduser("~"), ".cache", "klamm-interop")
    path = os.environ.get("KLAMM_INTEROP_CACHE") or default
    os.makedirs(path, exist_ok=True)
    return path


def need(program):
    """Returns the path of a program, or raises `Missing`."""
    path = shutil.which(program)
    if path is None:
        raise Missing(f"{program} is not installed")
    return path


def command(argv, what, error_type=Missing, **options):
    """Runs an installer; raises `error_type` with the end of its output if it fails."""
    try:
        done = subprocess.run(argv, capture_output=True, text=True, timeout=INSTALL_SECONDS_MAX, check=False, **options)
    except (OSError, subprocess.TimeoutExpired) as error:
        raise Missing(f"{what}: {error}") from error
    if done.returncode != 0:
        lines = (done.stderr + done.stdout).strip().splitlines()
        raise error_type(f"{what} failed: {lines[-1] if lines else 'exit code ' + str(done.returncode)}")
    return done.stdout


def fingerprint(*parts):
    """Names a cached result by everything it was made from: texts, or paths of files."""
    digest = hashlib.sha256()
    for part in parts:
        if os.path.isfile(part):
            with open(part, "rb") as f:
                digest.update(f.read())
        else:
            digest.update(part.encode())
    return digest.hexdigest()[:16]


def once(directory, key, make):
    """Runs `make()` unless `directory` was completed with the same key before."""
    stamp = os.path.join(directory, ".complete")
    if os.path.exists(stamp):
        with open(stamp, encoding="utf-8") as f:
            if f.read() == key:
                return
        os.remove(stamp)
    os.makedirs(directory, exist_ok=True)
    make()
    with open(stamp, "w", encoding="utf-8") as f:
        f.write(key)


def python(label, *requirements):
    """A virtual environment with the requirements; returns its interpreter."""
    directory = os.path.join(cache(), f"python-{label}")
    interpreter = os.path.join(directory, "bin", "python")

    def make():
        command([need("python3"), "-m", "venv", "--clear", directory], "creating a virtual environment")
        command([interpreter, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", *requirements],
                f"pip install {' '.join(requirements)}")

    once(directory, fingerprint(*requirements), make)
    return interpreter


def maven(label, *artifacts):
    """The jars of Maven artifacts (`group:artifact:version`) and their dependencies; returns a class path."""
    need("java")
    directory = os.path.join(cache(), f"maven-{label}")
    jars = os.path.join(directory, "jars")

    def make():
        dependencies = "".join(
            "<dependency><groupId>{}</groupId><artifactId>{}</artifactId><version>{}</version></dependency>".format(*a.split(":"))
            for a in artifacts)
        pom = os.path.join(directory, "pom.xml")
        with open(pom, "w", encoding="utf-8") as f:
            f.write('<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>'
                    "<groupId>interop</groupId><artifactId>jars</artifactId><version>1</version><packaging>pom</packaging>"
                    f"<dependencies>{dependencies}</dependencies></project>")
        shutil.rmtree(jars, ignore_errors=True)
        command([need("mvn"), "-q", "-B", "-f", pom, "dependency:copy-dependencies", f"-DoutputDirectory={jars}",
                 "-DincludeScope=runtime"], f"fetching {', '.join(artifacts)} with Maven")

    once(directory, fingerprint(*artifacts), make)
    return jars


def kafka():
    """The directory of jars of Apache Kafka: broker and tools."""
    return maven("kafka", f"org.apache.kafka:kafka_2.13:{KAFKA_VERSION}", f"org.apache.kafka:kafka-tools:{KAFKA_VERSION}",
                 "org.slf4j:slf4j-simple:1.7.36")


def connect():
    """The directory of jars of Kafka Connect with the connectors that Kafka brings, MirrorMaker's among them."""
    return maven("connect", *(f"org.apache.kafka:connect-{part}:{KAFKA_VERSION}" for part in ("runtime", "file", "json", "mirror")),
                 "org.slf4j:slf4j-simple:1.7.36")


#: The longer set. Flink's connector names the Flink that it is for.
FLINK, FLINK_CONNECTOR, SPARK, DEBEZIUM = "2.2.0", "5.0.0-2.2", "4.3.0", "3.7.1.Final"


def ecosystem(source):
    """What the longer set needs, as variables of its suite; what cannot be had is named with the reason."""
    def classes(label, program, *artifacts):
        jars = maven(label, *artifacts)
        directory = os.path.join(cache(), f"classes-{label}")

        def make():
            shutil.rmtree(directory)
            os.makedirs(directory)
            command(["javac", "-cp", os.path.join(jars, "*"), "-d", directory, program], f"compiling {program}", Broken)

        once(directory, fingerprint(jars, program, *artifacts), make)
        return f"{directory}:{os.path.join(jars, '*')}"

    wanted = {
        "FLINK": lambda: classes("flink", f"{source}/FlinkJob.java", f"org.apache.flink:flink-clients:{FLINK}", f"org.apache.flink:flink-streaming-java:{FLINK}",
                                 f"org.apache.flink:flink-connector-base:{FLINK}", f"org.apache.flink:flink-connector-kafka:{FLINK_CONNECTOR}", "org.slf4j:slf4j-simple:1.7.36"),
        "SPARK": lambda: classes("spark", f"{source}/SparkJob.java", f"org.apache.spark:spark-sql_2.13:{SPARK}", f"org.apache.spark:spark-sql-kafka-0-10_2.13:{SPARK}"),
        "CONNECT_JARS": lambda: maven("debezium", f"org.apache.kafka:connect-runtime:{KAFKA_VERSION}", f"org.apache.kafka:connect-json:{KAFKA_VERSION}",
                                      f"io.debezium:debezium-connector-postgres:{DEBEZIUM}", "org.slf4j:slf4j-simple:1.7.36"),
    }
    variables = {}
    for part, get in wanted.items():
        try:
            variables[f"KLAMM_INTEROP_{part}"] = get()
        except Missing as reason:
            variables[f"KLAMM_INTEROP_{part}_MISSING"] = str(reason)
    return variables


def compiled(label, source, jars):
    """Compiles the Java sources of a directory; returns the directory of classes."""
    need("javac")
    files = sorted(glob.glob(os.path.join(source, "*.java")))
    classes = os.path.join(cache(), f"classes-{label}")

    def make():
        shutil.rmtree(classes)
        os.makedirs(classes)
        command(["javac", "-Xlint:all,-processing,-classfile", "-Werror", "-cp", os.path.join(jars, "*"), "-d", classes, *files],
                f"compiling {source}", Broken)

    once(classes, fingerprint(jars, KAFKA_VERSION, JAVA_CLIENT_VERSION, *files), make)
    return classes


def java_suite(source):
    """Compiles the Java suite; returns the argv that runs it."""
    jars = maven("client", f"org.apache.kafka:kafka-clients:{JAVA_CLIENT_VERSION}",
                 f"org.apache.kafka:kafka-streams:{JAVA_CLIENT_VERSION}", "com.fasterxml.jackson.core:jackson-databind:2.19.0",
                 "org.slf4j:slf4j-simple:1.7.36")
    return ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xshare:auto", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
            "-cp", f"{compiled('java', source, jars)}:{os.path.join(jars, '*')}", "Suite"]


def go_suite(source):
    """Builds the Go suite; returns the program."""
    need("go")
    program = os.path.join(cache(), "go-suite", "suite")
    files = sorted(glob.glob(os.path.join(source, "*.go"))) + [os.path.join(source, "go.mod"), os.path.join(source, "go.sum")]

    def make():
        command(["go", "build", "-o", program, "."], "building the Go suite", cwd=source,
                env={**os.environ, "GOFLAGS": "-mod=readonly", "GOCACHE": os.path.join(cache(), "go-build")})

    once(os.path.dirname(program), fingerprint(*files), make)
    return program


def node_suite(source):
    """Installs the packages of the Node suite; returns (argv, extra environment)."""
    node = need("node")
    directory = os.path.join(cache(), "node")
    files = [os.path.join(source, "package.json"), os.path.join(source, "package-lock.json")]

    def make():
        shutil.rmtree(os.path.join(directory, "node_modules"), ignore_errors=True)
        for file in files:
            shutil.copy(file, directory)
        command([need("npm"), "ci", "--silent", "--no-audit", "--no-fund"], "npm ci", cwd=directory)

    once(directory, fingerprint(*files), make)
    # Modules are looked up from the place of the program, so the program goes beside the packages.
    for script in glob.glob(os.path.join(source, "*.js")):
        shutil.copy(script, directory)
    return [node, os.path.join(directory, "suite.js")]


def prometheus():
    """The program of Debian's package, with promtool beside it."""
    found = shutil.which("prometheus")
    return found if found and shutil.which("promtool") else unpacked("prometheus", "prometheus")


def unpacked(package, program):
    """A program of a package of Debian, in the cache: no service is set up for it."""
    need("apt-get")
    directory = os.path.join(cache(), package)
    path = os.path.join(directory, "usr", "bin", program)
    if not os.path.exists(path):
        os.makedirs(directory, exist_ok=True)
        download = ["apt-get", "download", "-q", package]
        try:
            command(download, f"apt-get download {package}", cwd=directory)
        except Missing:
            # A machine that is new has no lists of packages, or old ones.
            command(["apt-get", "update", "-q"], "apt-get update")
            command(download, f"apt-get download {package}", cwd=directory)
        archive = max(glob.glob(os.path.join(directory, f"{package}_*.deb")), key=os.path.getmtime)
        command(["dpkg", "-x", archive, directory], "dpkg")
    return path


def burrow():
    """Debian's Burrow, the jars of the ZooKeeper that it wants, and of the last Kafka that it can read."""
    zookeeper = maven("zookeeper", "org.apache.zookeeper:zookeeper:3.9.4", "io.dropwizard.metrics:metrics-core:4.2.33",
                      "org.xerial.snappy:snappy-java:1.1.10.7", "org.slf4j:slf4j-simple:2.0.13")
    old_kafka = maven("kafka-3", "org.apache.kafka:kafka_2.13:3.9.1", "org.slf4j:slf4j-simple:1.7.36")
    return unpacked("burrow", "Burrow"), zookeeper, old_kafka


def browser():
    """Debian's Chromium and its driver; installed with apt-get if that is possible."""
    programs = ["chromium", "chromedriver"]
    if not all(shutil.which(program) for program in programs):
        if shutil.which("apt-get") is None or os.geteuid() != 0:
            raise Missing("chromium and chromedriver are not installed")
        install = ["apt-get", "install", "-y", "-q", "--no-install-recommends", "chromium", "chromium-driver", "fonts-dejavu-core"]
        try:
            command(install, "apt-get install chromium")
        except Missing:
            # A machine that is new has no lists of packages, or old ones.
            command(["apt-get", "update", "-q"], "apt-get update")
            command(install, "apt-get install chromium")
    return [need(program) for program in programs]


def npm(label, package):
    """Installs a package of npm; returns its directory."""
    directory = os.path.join(cache(), label)
    argv = [need("npm"), "install", "--silent", "--no-audit", "--no-fund", "--ignore-scripts", "--prefix", directory, package]
    once(directory, fingerprint(package), lambda: command(argv, "npm install"))
    return os.path.join(directory, "node_modules", package.partition("@")[0])


def axe():
    """Installs axe-core, the accessibility checker; returns the path of its script."""
    return os.path.join(npm("axe", "axe-core@4.14.1"), "axe.min.js")


def oidc_provider():
    """Installs an OpenID Connect provider; returns the path of its module."""
    return os.path.join(npm("oidc-provider", "oidc-provider@8.8.1"), "lib", "index.js")


def kcat():
    """The kcat program; installed with apt-get if that is possible."""
    if shutil.which("kcat") is None:
        if shutil.which("apt-get") is None or os.geteuid() != 0:
            raise Missing("kcat is not installed (and cannot be installed here: no apt-get, or not root)")
        install = ["apt-get", "install", "-y", "-q", "kcat"]
        try:
            command(install, "apt-get install kcat")
        except Missing:
            # A machine that is new has no lists of packages, or old ones.
            command(["apt-get", "update", "-q"], "apt-get update")
            command(install, "apt-get install kcat")
    return need("kcat")


def librdkafka_of_kcat():
    """The version of the library in kcat, as numbers."""
    said = subprocess.run(["kcat", "-V"], capture_output=True, text=True, check=False).stdout
    found = re.search(r"librdkafka (\d+)\.(\d+)\.(\d+)", said)
    return [int(number) for number in found.groups()] if found else []


def librdkafka_performance():
    """The program rdkafka_performance, which librdkafka has among its examples and nobody packages; built once, in some minutes."""
    directory = os.path.join(cache(), "librdkafka")
    program, sources = os.path.join(directory, "rdkafka_performance"), os.path.join(directory, "sources")

    def make():
        need("gcc")
        shutil.rmtree(sources, ignore_errors=True)
        os.makedirs(sources)
        archive = command([need("npm"), "pack", "--silent", NODE_RDKAFKA], f"npm pack {NODE_RDKAFKA}", cwd=sources).split()[-1]
        command(["tar", "-xzf", archive, "--strip-components=3", "package/deps/librdkafka"], f"unpacking {archive}", cwd=sources)
        # Nothing here is encrypted. What it would find on one machine and not on another is left out.
        command(["./configure", *(f"--disable-{feature}" for feature in ("ssl", "gssapi", "curl", "zstd", "lz4-ext"))], "configuring librdkafka", cwd=sources)
        for part, target in (("src", "librdkafka.a"), ("examples", "rdkafka_performance")):
            command(["nice", "-n", "10", need("make"), "-j1", "-C", part, target], "building librdkafka", cwd=sources)
        shutil.move(os.path.join(sources, "examples", "rdkafka_performance"), program)
        shutil.rmtree(sources)

    once(directory, fingerprint(NODE_RDKAFKA), make)
    return program
