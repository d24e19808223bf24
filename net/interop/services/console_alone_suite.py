"""`klamm console` in its own process: who may log in, what they see, and what it shows of a large record or a stopped cluster."""

import tempfile

from support import WORK, Platform, Server, klamm, write
from visitors import Visitor, administrator, console

from check import check, equal, main, true, until


@check("password-short", limit=180)
def password():
    with Platform() as broker, console(broker.bootstrap) as server:
        klamm("topic", "create", "orders", "-b", broker.bootstrap)
        stranger = Visitor(server)
        equal(stranger.post("/login", user="admin", password=""), 401, "an empty password")
        stranger.post("/first", user="admin", password="my own password", again="my own password")
        true("orders" not in stranger.text("/topics"), "no topics without a login")
        admin = administrator(server)
        admin.submit("/records/send", topic="orders", value="hello")
        true("hello" in admin.text("/records?topic=orders"), "the record")
        true("Metadata request latency" in admin.text("/"), "the latency that a client can measure")
        true("Only the console of this broker" in admin.text("/broker?id=1"), "the latency that it cannot")
        timeline = admin.text("/timeline")
        true("does not report elections" in timeline and "admin: Sent a record" in timeline, timeline)
        with console(broker.bootstrap, "--read-only", variables={"KLAMM_CONSOLE_PASSWORD": "correct horse"}) as reading:
            reader = Visitor(reading)
            equal((reading.ready["password"], reader.post("/login", user="admin", password="correct horse")), (None, 303), "a given password")
            page = reader.text("/topics")
            true("orders" in page and "read-only" in page and "/topics/create" not in page, page)
        broker.kill()
        true("Cannot reach" in admin.text("/topic?name=orders"), "a cluster that is down")
        equal((admin.get("/timeline").status, server.stop()), (200, 0), "another page, and Ctrl-C")


@check("kafka-login-short", limit=180)
def kafka_login():
    plain = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="root" password="root-secret"'
    sasl = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN"}
    settings = write("secured.properties", {
        "listeners": "SASL_PLAINTEXT://127.0.0.1:0", "log.dirs": tempfile.mkdtemp(dir=WORK), "sasl.enabled.mechanisms": "PLAIN",
        "inter.broker.listener.name": "SASL_PLAINTEXT", "sasl.mechanism.inter.broker.protocol": "PLAIN", "super.users": "User:root",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": f'{plain} user_root="root-secret" user_alice="alice-secret";',
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"})
    own = write("root.properties", {**sasl, "sasl.jaas.config": f"{plain};"})
    with Server("serve", "--config", settings) as broker:
        root = ["-b", broker.ready["address"], "--command-config", own]
        for topic in ("open", "hidden-topic"):
            klamm("topic", "create", topic, *root)
        klamm("acl", "add", "allow", "User:alice", "describe", "topic:open", *root)
        # The credentials in the file must not be used for visitors, and need not be there.
        for file in (own, write("sasl.properties", sasl)):
            with console(broker.ready["address"], "--kafka-login", "--command-config", file) as server:
                alice, admin = Visitor(server), Visitor(server)
                equal(alice.post("/login", user="alice", password="root-secret"), 401, "a wrong password")
                alice.post("/login", user="alice", password="alice-secret")
                admin.post("/login", user="root", password="root-secret")
                until(lambda it=admin: "hidden-topic" in it.text("/topics") and "hidden-topic" in it.text("/disks"), "a super user sees all")
                admin.submit("/records/send", topic="hidden-topic", value="x")
                until(lambda visitor=alice: ">open<" in visitor.text("/topics"), "the topic that alice may describe")
                for path in ("/", "/topics", "/search?q=i", "/disks", "/broker?id=1", "/timeline"):
                    true("hidden-" not in alice.text(path), f"{path} reveals a topic")
                alice.submit("/topic/delete", name="open", typed="open")
                true("AUTHORIZATION_FAILED" in alice.text("/topics"), "the broker refuses her change")


@check("bad-options-short")
def bad_options():
    cases = [
        (["--kafka-login"], {}, "neither SCRAM nor PLAIN"),
        ([], {"KLAMM_CONSOLE_PASSWORD": "short"}, "at least eight"),
        (["--connect-url", "http://user:secret@127.0.0.1"], {}, "contains credentials"),
        (["--config", write("client.properties", {"ssl.keystore.location": "a"})], {}, "not a setting of the console"),
        (["--config", write("tls.properties", {"klamm.console.ssl.enable": "true"})], {}, "needs a certificate"),
    ]
    with Platform() as broker:
        for arguments, variables, expected in cases:
            done = klamm("console", "--listen", "127.0.0.1:0", "-b", broker.bootstrap, *arguments, code=None, variables=variables)
            true(done.returncode != 0 and expected in done.stderr and "secret" not in done.stderr, done.stderr)


@check("large-record", limit=300)
def large_record():
    size = 50 << 20
    with Platform() as broker, console(broker.bootstrap, "--timeout", "60") as server:
        klamm("topic", "create", "large", "--partitions", "1", "--config", f"max.message.bytes={2 * size}", "-b", broker.bootstrap)
        producer = write("large.properties", {"max.request.size": 2 * size, "buffer.memory": 4 * size})
        klamm("kafka-console-producer", "--topic", "large", "--bootstrap-server", broker.bootstrap, "--producer.config", producer,
              text="x" * size + "\n")
        admin = administrator(server)
        for path, limit in [("/records?topic=large", 30_000), ("/record?topic=large&partition=0&at=0", 300_000)]:
            page = admin.text(path)
            true("50.0 MiB in total" in page and len(page) < limit, f"{path}: {len(page)} bytes, {page[-500:]}")
        equal(len(admin.get("/record/bytes?topic=large&partition=0&at=0").body), size, "the download")


if __name__ == "__main__":
    main("console, alone", "")
