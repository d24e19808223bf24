"""Gives generated JAAS configurations and Java options to Klamm and to Kafka's own classes, and compares who can authenticate."""

import collections
import contextlib
import os
import random
import re
import socket
import struct
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "python"))

# pylint: disable=wrong-import-position
from cases import PLAIN, PROPERTIES, Generator
from check import Skip, check, equal, main, true

CASES = int(os.environ.get("KLAMM_INTEROP_JAAS_CASES", "400"))
CLASS_PATH = f"{os.environ['KLAMM_INTEROP_JAAS_CLASSES']}:{os.environ['KLAMM_INTEROP_KAFKA_JARS']}/*"
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", CLASS_PATH]
#: Where Klamm refuses to start and Kafka starts, by Klamm's message. docs/operate/security.md lists the same.
STRICTER = {
    "byte order mark": "byte order mark",
    "listener section in another letter case": "Kafka ignores the section",
    "module after a sufficient one": "after a `sufficient` one",
    "unknown module that Java skips": "cannot load the Java class",
    "OAuthBearerLoginModule that Java skips": "serves no other module",
    "text with the module of another mechanism": "PLAIN needs org.apache",
    "number or sign as a name": "expected the name of a section|is not of the form NAME",
    "placeholder of a configuration provider": "whose provider",
}


def free_ports(count):
    """Ports below the range that the system gives to connections."""
    ports = []
    while len(ports) < count:
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", random.randrange(12000, 20000)))
            ports = list({*ports, probe.getsockname()[1]})
    return ports


@contextlib.contextmanager
def broker(work, variables, text=None):
    """A broker with the PLAIN listeners MAIN and OUTSIDE. Yields their ports, or the error with which it refused to start."""
    program = os.environ.get("KLAMM_INTEROP_PROGRAM")
    if not program:
        raise Skip("needs the klamm binary")
    ports = free_ports(2)
    lines = [f"listeners=MAIN://127.0.0.1:{ports[0]},OUTSIDE://127.0.0.1:{ports[1]}", f"log.dirs={work}/data", "klamm.flush.policy=written",
             "listener.security.protocol.map=MAIN:SASL_PLAINTEXT,OUTSIDE:SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
             "connection.failed.authentication.delay.ms=0"]
    if text is not None:
        lines.append("listener.name.outside.plain.sasl.jaas.config=" + "".join(f"\\u{ord(character):04x}" for character in text))
    write(f"{work}/server.properties", "\n".join(lines))
    with tempfile.TemporaryFile("w+") as errors, subprocess.Popen(
            [program, "serve", "--config", f"{work}/server.properties", "-o", "json"], env=variables, stdout=subprocess.PIPE,
            stderr=errors) as process:
        try:
            if process.stdout.readline():
                yield ports
            else:
                code = process.wait()
                errors.seek(0)
                error = errors.read()
                equal(code, 2, f"exit code of a refused start ({error})")
                yield error
        finally:
            process.kill()


def write(path, text):
    """Writes a text with the line ends that it has."""
    with open(path, "wb") as file:
        file.write(text.encode())


def accepts(port, message):
    """Whether a listener accepts a PLAIN message."""
    with socket.create_connection(("127.0.0.1", port), timeout=30) as connection, connection.makefile("rb") as responses:
        for key, body in [(17, struct.pack(">h", 5) + b"PLAIN"), (36, struct.pack(">i", len(message)) + message)]:
            request = struct.pack(">hhih", key, 1, 1, 0) + body
            connection.sendall(struct.pack(">i", len(request)) + request)
            response = responses.read(struct.unpack(">i", responses.read(4))[0])
        return response[4:6] == b"\0\0"


def kafkas_verdicts(work, cases):
    """For each case None if Kafka refuses it, or else the messages that each listener accepts. One JVM judges all of them."""
    lines = []
    for seed, case in enumerate(cases):
        write(f"{work}/{seed}.conf", case.file)
        text = "-" if case.text is None else case.text.encode().hex()
        lines.append("\t".join([f"{work}/{seed}.conf", text, *(message.hex() for message in case.messages)]))
    options = [f"-D{name}={value}" for name, value in PROPERTIES.items()] + ["-Dorg.slf4j.simpleLogger.defaultLogLevel=off"]
    judged = subprocess.run([*JAVA, *options, "Judge"], input="\n".join(lines) + "\n", capture_output=True, text=True, check=True)
    return [None if line == "refused" else [{bytes.fromhex(it) for it in part.split(",") if it} for part in line.split(";")]
            for line in judged.stdout.splitlines()]


@check("jaas-files-and-texts", limit=900)
def files_and_texts():
    """Klamm accepts exactly the users that Kafka accepts, or refuses to start for a documented reason."""
    cases = [Generator(seed).case() for seed in range(CASES)]
    counts, stricter = collections.Counter(), collections.Counter()
    options = " ".join(f"-D{name}={value}" for name, value in PROPERTIES.items())
    with tempfile.TemporaryDirectory() as work:
        for seed, (case, kafka) in enumerate(zip(cases, kafkas_verdicts(work, cases), strict=True)):
            with broker(work, {"KAFKA_OPTS": f"{options} -Djava.security.auth.login.config={work}/{seed}.conf"}, case.text) as klamm:
                if isinstance(klamm, str):
                    true(not re.search("filled-in|pässwörd|w0rd", klamm), f"seed {seed}: a password is printed: {klamm}")
                    reason = next((name for name, pattern in STRICTER.items() if re.search(pattern, klamm)), None)
                    true(kafka is None or reason, f"seed {seed}: only Klamm refuses: {klamm}")
                    counts["refused by both"] += kafka is None
                    stricter.update([reason] if kafka else [])
                    continue
                true(kafka is not None, f"seed {seed}: only Kafka refuses: {case.file!r} {case.text!r}")
                messages = case.messages.union(*kafka)
                for port, expected in zip(klamm, kafka):
                    equal({message for message in messages if accepts(port, message)}, expected, f"seed {seed}: accepted users")
                    counts.update({"attempts": len(messages), "accepted": len(expected)})
                counts["same users"] += 1
    true(min(counts["same users"], counts["refused by both"], counts["accepted"]) > CASES // 10, f"the cases are one-sided: {counts}")
    return f"{CASES} cases: {dict(counts)}; refused only by Klamm: {dict(stricter)}"


@check("java-options", limit=300)
def java_options():
    """A system property has the value that a JVM gets when it is started as Kafka's scripts start it."""
    script = 'exec java $KAFKA_HEAP_OPTS $KAFKA_JVM_PERFORMANCE_OPTS $KAFKA_JMX_OPTS $KAFKA_LOG4J_OPTS -cp "$0" $KAFKA_OPTS $EXTRA_ARGS Judge p'
    names = ["JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS", *re.findall(r"\$([A-Z][A-Z4_]+)", script)]
    counts = collections.Counter()
    with tempfile.TemporaryDirectory() as work:
        write(f"{work}/jaas.conf", f'KafkaServer {{ {PLAIN} required user_u="${{p}}"; }};')
        write(f"{work}/arguments", '# -Dp=comment\n-Dq=1 -Dp="from \\\n  a\\tfile"\n')
        write(f"{work}/options", "-Dq=2\n-Dp='from options'\n")
        forms = ["-Dp=%", "-Dp=first -Dq=x\t-Dp=%=", "-Dp='%'", '-Dp="% and more"', "-Dp=%'\"'", f"@{work}/arguments", "-Dp=%\\n"]
        for seed in range(40):
            draw = random.Random(seed)
            variables = {"PATH": os.environ["PATH"], "KAFKA_GC_LOG_OPTS": f"-Djava.security.auth.login.config={work}/jaas.conf"}
            for number, name in enumerate(draw.sample(names, 2)):
                variables[name] = draw.choice(forms + [f"-XX:VMOptionsFile={work}/options"] * (number == 0)).replace("%", name)
            judged = subprocess.run(["bash", "-c", script, CLASS_PATH], env=variables, capture_output=True, text=True, check=False)
            with broker(work, variables) as klamm:
                equal(isinstance(klamm, str), judged.returncode != 0, f"seed {seed}: whether {variables} is refused")
                true(judged.returncode or accepts(klamm[0], b"\0u\0" + bytes.fromhex(judged.stdout)), f"seed {seed}: the value of {variables}")
            counts["refused by both" if judged.returncode else "same value"] += 1
    return f"40 cases: {dict(counts)}"


if __name__ == "__main__":
    main("Kafka's JAAS classes", "4.3.1")
