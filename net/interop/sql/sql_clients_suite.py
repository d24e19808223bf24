"""Unmodified clients of ksqlDB. Each program in `clients` uses one of them, and prints what it has seen."""

import functools
import json
import os
import shutil
import subprocess

from sql_client import SqlServer
from support import INTEROP, SECONDS_MAX

from check import Environment, Skip, check, equal, main, true
from harness import install

SOURCE = os.path.join(INTEROP, "sql", "clients")
ROWS = [{"K": "a", "V": 1}, {"K": "b", "V": 2}]
ACKS = [{"status": "ok", "seq": 0}, {"status": "ok", "seq": 1}]


@functools.cache
def server():
    return SqlServer(Environment.bootstrap, {"ksql.service.id": "clients_"})


def run(prepare):
    try:
        command = prepare()
    except install.Missing as reason:
        raise Skip(str(reason)) from None
    done = subprocess.run([*command, server().url], capture_output=True, text=True, timeout=SECONDS_MAX, check=False)
    true(done.returncode == 0, done.stderr[-500:])
    return json.loads(done.stdout)


@check("pypi-ksqldb", 600)
def ksqldb():
    seen = run(lambda: [install.python("ksqldb", "ksqldb==1.0.1"), f"{SOURCE}/ksqldb_client.py"])
    equal(seen, {"acks": ACKS, "pulled": [["a", 1], ["b", 2]], "service": ["clients_"], "pushed": [[1], [2], True, []]}, "the results")


@check("pypi-ksql", 600)
def ksql():
    def prepare():
        # Its setup.py imports pip, which an isolated build does not have.
        python = install.python("ksql", "wheel", "setuptools")
        install.command([python, "-m", "pip", "install", "--quiet", "--no-build-isolation", "ksql==0.10.2"], "pip install ksql")
        return [python, f"{SOURCE}/ksql_client.py"]

    equal(run(prepare), {"acks": ACKS, "pushed": ROWS, "pulled": ROWS, "streamed": [[1], [2]], "error": 40001,
                         "streams": ["PY1", "PY1_COPY"], "writers": 1}, "the results")


@check("npm-ksqldb-client", 600)
def node():
    def prepare():
        directory, command = os.path.join(install.cache(), "sql-node"), [install.need("npm"), "ci", "--silent", "--no-audit", "--ignore-scripts"]
        shutil.copytree(SOURCE, directory, dirs_exist_ok=True)
        install.once(directory, install.fingerprint(f"{SOURCE}/package-lock.json"), lambda: install.command(command, "npm ci", cwd=directory))
        return [install.need("node"), f"{directory}/client.js"]

    equal(run(prepare), {"acks": [ACKS[0]] * 2, "pushed": [{"V": 1}, {"V": 2}], "pulled": ROWS, "listed": [True, True], "fields": ["K", "V"],
                         "error": 40001}, "the results")


if __name__ == "__main__":
    main("ksqlDB's clients", "")
