"""The MQTT connectors, with Mosquitto."""

import functools
import getpass
import subprocess

from pipelines import PLAIN, contract, example, load, rig
from servers import HOST, Certificates, Process, conda, free_port
from support import write

from check import check, equal, main


class Mosquitto(Process):
    def __init__(self):
        super().__init__()
        self.prefix, self.tls, self.tls_port = conda("mosquitto", "mosquitto"), Certificates(), free_port()
        subprocess.run([f"{self.prefix}/bin/mosquitto_passwd", "-b", "-c", self.data, "user", "secret"], check=True, capture_output=True)
        lines = [f"user {getpass.getuser()}", "allow_anonymous true", f"password_file {self.data}", "max_queued_messages 100000", "log_type all",
                 f"listener {self.port} {HOST}", f"listener {self.tls_port} {HOST}", f"certfile {self.tls.certificate}", f"keyfile {self.tls.key}"]
        self.command = [f"{self.prefix}/sbin/mosquitto", "-c", write(f"{self.port}.conf", "\n".join(lines) + "\n")]
        self.start()

    def is_ready(self):
        return self.client("pub", "-t", "ready", "-n").returncode == 0

    def client(self, program, *arguments, text=None):
        command = [f"{self.prefix}/bin/mosquitto_{program}", "-h", HOST, "-p", str(self.port), "-q", "1", *arguments]
        return subprocess.run(command, input=text, capture_output=True, text=True, timeout=60, check=False)


server = functools.cache(Mosquitto)


def source(name):
    return {**example("mqtt"), "mqtt.server.uri": f"tcp://{HOST}:{server().port}", "mqtt.topics": f"{name}/#", "kafka.topic": f"{name}-in",
            **{key: value for key, value in PLAIN.items() if key.startswith("key")}}


def values(name):
    return [event["value"] for event in rig().events(f"{name}-in")]


def await_subscription(name, count=1):
    rig().reaches(name, lambda: server().log().count(f"Sending SUBACK to {name}-0"), count)


@check("out-and-in-again-short", limit=400)
def round_trip():
    secure = {"mqtt.server.uri": f"ssl://{HOST}:{free_port()},ssl://{HOST}:{server().tls_port}", "mqtt.username": "user", "mqtt.password": "secret",
              "mqtt.ssl.trust.store.path": server().tls.ca}
    rig().refuses({**source("no"), **secure, "mqtt.password": "wrong"}, "NotAuthorized")
    rig().refuses({**source("no"), **secure, "mqtt.ssl.trust.store.path": ""}, "UnknownIssuer")
    rig().refuses({**source("no"), "mqtt.topics": "a/#/b"}, "topic filters")
    sent = [*range(500), ["x" * 200_000]]
    for qos, name in enumerate(["zero", "one", "two"]):
        with rig().connector(name, source(name)):
            await_subscription(name)
            rig().produce(name, [(0, value) for value in sent])
            with rig().connector(f"{name}-out", {**example("mqtt", 1), **secure, "topics": name, "mqtt.qos": qos}):
                rig().reaches(f"{name}-out", lambda: values(name) == sent)
        equal(rig().events(f"{name}-in")[0]["key"], name, "the key")
        equal(len(server().client("sub", "-t", name, "-C", "1").stdout), 200_005, "the size of the retained message")


@check("no-message-is-lost-in-a-crash", limit=300)
def crashes():
    sent = []

    def step(number):
        sent.extend(range(20 * number, 20 * number + 20))
        equal(server().client("pub", "-t", "crashes/a", "-l", text="".join(f"{value}\n" for value in sent[-20:])).returncode, 0, "publishing")

    with rig().connector("crashes", source("crashes")):
        await_subscription("crashes")
        with load(step):
            for _ in range(2):
                start = len(sent) + 100
                rig().reaches("crashes", lambda: start in values("crashes"))
                rig().crash()
        rig().reaches("crashes", lambda: set(sent) - set(values("crashes")), set())
        server().restart()
        server().client("pub", "-t", "crashes/b", "-r", "-m", "0.5")
        rig().reaches("crashes", lambda: values("crashes")[-1], 0.5)


@check("contract")
def model():
    with Mosquitto() as own:
        contract("mqtt", f"{HOST}:{own.port}")


if __name__ == "__main__":
    main("klamm connect", "")
