"""`klamm sql test`: the example of its manual, and each exit code."""

import json
import os
import re

from support import klamm, write

from check import check, equal, main, true

MANUAL = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../../docs/use/sql/testing.md")


def example():
    """The statements, the input and the output of the manual."""
    with open(MANUAL, encoding="utf-8") as manual:
        return re.findall(r"```(?:sql|json)\n(.*?)```", manual.read(), re.S)[:3]


def run(statements, inputs, outputs, *options, code=0):
    files = ["-s", write("test.sql", statements), "-o", write("output.json", outputs)]
    return klamm("sql", "test", *files, *(["--input-file", write("input.json", inputs)] if inputs else []), *options, code=code)


@check("test-exit-codes-short")
def exit_codes():
    statements, inputs, outputs = example()
    equal(run(statements, inputs, outputs).stdout, "Test passed: 2 statements, 1 query, 2 output records.\n", "the result")
    run(*(f"\ufeff{text}".replace("\n", "\r\n") for text in example()))
    run(statements + "INSERT INTO orders VALUES ('tea', 2.5); INSERT INTO orders VALUES ('tea', 4);", None, outputs)
    run(statements, None, '{"outputs": []}')

    def fails(code, part, *files):
        error = run(*files, code=code).stderr
        true(part in error, f"the message has {part!r}: {error}")

    fails(3, "record 2: value.total: expected 6.5, got 6.50", statements, inputs, outputs.replace("6.50", "6.5"))
    fails(3, "warning: CTAS_REVENUE", statements.replace("AVRO", "JSON"), inputs.replace("4.00", '"four"'), outputs)
    fails(1, "line 2:", statements.replace("SUM(price)", "SUM(prise)"), inputs, outputs)
    fails(2, "input.json", statements, inputs[:-5], outputs)
    fails(2, "not UTF-8", statements.encode("utf-16"), inputs, outputs)
    klamm("sql", "test", "-s", "missing.sql", "-o", "output.json", code=2)
    klamm("sql", "test", "-s", "test.sql", code=2)


@check("test-seeds-short", limit=300)
def seeds():
    true("2 simulations" in run(*example(), "--seeds", "2").stdout, "the example passes under faults")
    clock = "CREATE STREAM s (n INT) WITH (kafka_topic='s', value_format='JSON'); CREATE STREAM o AS SELECT UNIX_TIMESTAMP() AS now FROM s;"
    files = clock, json.dumps({"inputs": [{"topic": "s", "value": {}}]}), json.dumps({"outputs": [{"topic": "O", "value": {"now": 0}}]})
    run(*files)
    true("KLAMM_SEED=1" in run(*files, "--seeds", "1", code=3).stderr, "a result that depends on the clock fails, with its seed")


main("klamm sql test", "")
