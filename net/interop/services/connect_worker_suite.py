"""The Connect worker: its commands, its group, and its security."""

import functools
import os
import re
import subprocess
import unittest.mock

from connectors import SINK, SOURCE, owners, properties, put, tasks, until
from support import PROGRAM, ROOT, SECONDS_MAX, WORK, Platform, Server, klamm, request, write

from check import check, equal, main, true

SECRET = "correct-horse"
FILE_PROVIDER = {"config.providers": "file", "config.providers.file.class": "org.apache.kafka.common.config.provider.FileConfigProvider"}


@functools.cache
def platform():
    with unittest.mock.patch.dict(os.environ, CONNECT_KLAMM_ALLOWED_DIRECTORIES=WORK):
        return Platform("connect")


def worker_file(group, **more):
    short = {"heartbeat.interval.ms": 200, "offset.storage.partitions": 1, "status.storage.partitions": 1}
    return write(f"{group}.properties", {**properties(platform().bootstrap, group, exactly_once=True), **short, **more})


def text(name):
    if not os.path.exists(os.path.join(WORK, name)):
        return ""
    with open(os.path.join(WORK, name), encoding="utf-8") as file:
        return file.read()


def link(name):
    path = os.path.join(WORK, name)
    os.symlink(PROGRAM, path)
    return path


@check("the first connector of the manual works", 180)
def manual():
    with open(os.path.join(ROOT, "docs/use/connect.md"), encoding="utf-8") as file:
        server, commands = re.findall(r"```sh\n(.*?)```", file.read(), re.S)
    equal(server, 'klamm serve --with connect --allow-directory .\n', "the command that this suite imitates")
    link("klamm")
    variables = {**os.environ, "PATH": f"{WORK}:{os.environ['PATH']}", "KLAMM_CONNECT_URL": platform().urls["connect"]}
    commands = re.sub(r"(?m)^klamm (topic|consume) .*", rf"\g<0> -b {platform().bootstrap}", commands)
    done = subprocess.run(["bash", "-ec", commands], cwd=WORK, env=variables, capture_output=True, text=True, timeout=SECONDS_MAX, check=False)
    equal(done.returncode, 0, done.stderr)
    true("tea\ncoffee\n" in done.stdout, done.stdout)


@check("a standalone worker runs Kafka's quickstart, and continues after Ctrl-C", 180)
def standalone():
    settings = {**properties(platform().bootstrap), "offset.storage.file.filename": "quickstart.offsets", "plugin.path": "libs"}
    del settings["klamm.allowed.directories"]
    files = [write("standalone.properties", settings),
             write("source.properties", "\ufeffname=in\r\nconnector.class=FileStreamSource\r\nfile=test.txt\r\ntopic=quickstart\r\n"),
             write("sink.json", '{"name": "out", "config": {"connector.class": "FileStreamSink", "file": "test.sink.txt", "topics": "quickstart"}}')]
    checked = subprocess.run([link("connect-standalone.sh"), *files, "--check"], cwd=WORK, capture_output=True, text=True, check=False)
    true(checked.returncode == 0 and "plugin.path has no effect" in checked.stderr, checked.stderr)
    klamm("topic", "create", "quickstart", "-b", platform().bootstrap)
    for lines in ("foo\n", "foo\nbar\n"):
        with open(os.path.join(WORK, "test.txt"), "a", encoding="utf-8") as file:
            file.write(lines[-4:])
        with Server("connect", "standalone", *files) as worker:
            until(lambda: lines[-4:] in text("test.sink.txt"), "the line is copied")
            other = {"connector.class": SOURCE, "file": files[0], "topic": "stolen"}
            request("PUT", f"{worker.url}/connectors/other/config", other, status=201)
            until(lambda: [task["state"] for task in tasks(worker.url, "other")] == ["FAILED"], "a task fails on any other file")
            equal(worker.stop(), 0, worker.log())
        equal(text("test.sink.txt"), lines, "the copy")


@check("bad files are refused with their cause")
def bad_files():
    for more, cause in (({"group.id": ""}, "group.id"), ({"value.converter": "com.example.Converter"}, "Supported classes"),
                        ({"rest.extension.classes": "a.B"}, "authentication.method"), ({"admin.listeners": ""}, "admin.listeners"),
                        ({"access.control.allow.origin": "*"}, "access.control"), ({"klamm.allowed.directories": "data"}, "absolute")):
        failure = klamm("connect-distributed", worker_file("bad", **more), "--check", code=2).stderr
        true(cause in failure, failure)
    worker = write("bad-standalone.properties", {**properties(platform().bootstrap), "offset.storage.file.filename": "bad.offsets"})
    failure = klamm("connect", "standalone", worker, write("bad.json", '{"connector.class": "com.example.Sink"}'), code=2).stderr
    true("bad.json" in failure and SINK in failure, failure)
    klamm("topic", "create", "uncompacted-status", "-b", platform().bootstrap)
    failure = klamm("connect", "serve", "--config", worker_file("uncompacted"), code=1).stderr
    true("cleanup.policy=compact" in failure, failure)


@check("an authenticated group forwards requests, moves tasks, and fences", 300)
def group():
    user = "operator:" + SECRET
    file = worker_file("pair", **{"authentication.method": "BASIC", "authentication.roles": "**", "scheduled.rebalance.max.delay.ms": 0,
                                  "klamm.authentication.password.file": write("users", f"operator: {SECRET}\n")})

    def running(url, name):
        status = request("GET", f"{url}/connectors/{name}/status", user=user).json()
        return [f"http://{task['worker_id']}" for task in status.get("tasks", []) if task["state"] == "RUNNING"]

    with Server("connect", "serve", "--config", file) as leader, Server("connect", "serve", "--config", file) as follower:
        request("GET", f"{follower.url}/connectors", status=401)
        request("PUT", f"{leader.url}/internal/connectors/a/fence", status=400)
        for name in ("a", "b/ü"):
            config = {"connector.class": SOURCE, "file": write(f"{name[0]}.txt", "line\n"), "topic": "pair"}
            request("POST", f"{follower.url}/connectors", {"name": name, "config": config}, user=user, status=201)
        equal(request("GET", f"{follower.url}/connectors", user=user).json(), ["a", "b/ü"], "a follower shows its client's changes")
        paths = ("a", "b%2F%C3%BC")
        until(lambda: {url for name in paths for url in running(follower.url, name)} == {leader.url, follower.url}, "both run a task")
        for worker in (leader, follower):
            for name in paths:
                request("POST", f"{worker.url}/connectors/{name}/tasks/0/restart", user=user, status=204)
        metrics = request("GET", f"{follower.url}/metrics", user=user).body.decode()
        true(re.search(r"(?m)^kafka_connect_worker_task_count\{.*\} 1$", metrics), metrics)
        equal(leader.stop(), 0, leader.log())
        until(lambda: all(running(follower.url, name) == [follower.url] for name in paths), "the other worker runs both tasks")
        request("PATCH", f"{follower.url}/connectors/a/config", {"batch.size": 5}, user=user, status=200)
        request("PUT", f"{follower.url}/connectors/a/stop", user=user, status=204)
        request("DELETE", f"{follower.url}/connectors/a/offsets", user=user, status=200)
        equal(follower.stop(), 0, follower.log())


@check("secrets stay out of the config topic, responses, traces and logs", 180)
def secrets():
    variable = "${file:" + write("secrets.properties", {"name": SECRET}) + ":name}"
    file = worker_file("secret", **FILE_PROVIDER, **{"klamm.auto.restart.enable": "true", "klamm.auto.restart.backoff.max.ms": 1000})
    klamm("topic", "create", "secret", "-b", platform().bootstrap)
    with Server("-v", "connect", "serve", "--config", file) as worker:
        put(worker.url, "s", {"connector.class": SINK, "file": f"{WORK}/{variable}/out.txt", "topics": "secret"})
        klamm("produce", "secret", "-b", platform().bootstrap, text="line\n")
        traces = []
        until(lambda: traces.extend(task["trace"] for task in tasks(worker.url, "s") if "trace" in task) or traces, "the task fails")
        true("[hidden]" in traces[0], traces[0])
        os.mkdir(os.path.join(WORK, SECRET))
        until(lambda: "line" in text(f"{SECRET}/out.txt"), "the task has restarted")
        until(lambda: [task["state"] for task in tasks(worker.url, "s")] == ["RUNNING"], "the status follows")
        equal(owners(worker.url, "s"), [worker.url], "the owner")
        outside = {"connector.class": SINK, "file": "${file:" + os.path.join(ROOT, "rustfmt.toml") + ":edition}", "topics": "secret"}
        refusal = request("PUT", f"{worker.url}/connectors/t/config", outside, status=400).json()["message"]
        true("outside allowed.paths" in refusal, refusal)
        shown = [request("GET", f"{worker.url}/connectors{path}").body.decode() for path in ("?expand=info&expand=status", "/s/tasks")]
        stored = [klamm("consume", f"secret-{topic}", "-b", platform().bootstrap, "--from-beginning", "--exit-at-end").stdout
                  for topic in ("config", "status")]
        true(variable in shown[1] and variable in stored[0], "the variable is kept")
        for place in (*shown, *stored, worker.log()):
            true(SECRET not in place, place)


if __name__ == "__main__":
    main("klamm connect", "")
