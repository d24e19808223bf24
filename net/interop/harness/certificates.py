"""Differential tests of certificates, host names and stores against Kafka's SslFactory; the cases are in ../certificates/."""

import argparse
import os
import subprocess
import sys
import tempfile
from typing import Any

from harness import install
from harness.suite import Result

SOURCE = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "certificates")


def run(options: argparse.Namespace, work: str, table: Any) -> None:
    """Runs all cases in one JVM, and adds a result for each group."""
    try:
        install.need("openssl")
        jars = install.kafka()
        classes = install.compiled("certificates", SOURCE, jars)
    except install.Missing as reason:
        table.skip("certificates", str(reason))
        return
    argv = ["java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dorg.slf4j.simpleLogger.defaultLogLevel=off",
            "-cp", f"{classes}:{os.path.join(jars, '*')}", "Compare", os.path.abspath(options.broker),
            tempfile.mkdtemp(prefix="certificates-", dir=work), os.environ.get("KLAMM_INTEROP_SEED", "1"),
            os.environ.get("KLAMM_INTEROP_COMBINATIONS", "120"), options.checks]
    done = subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    for line in done.stdout.splitlines():
        if line.startswith(("passed\t", "failed\t")):
            result, group, seconds, note = line.split("\t")
            table.add(Result("certificates", "SslFactory", install.KAFKA_VERSION, group, result, round(float(seconds), 3), note))
        else:
            print(line, file=sys.stderr)
    if done.returncode:
        table.add(Result("certificates", "SslFactory", install.KAFKA_VERSION, "(suite)", "failed", 0.0, done.stderr[-1500:]))
