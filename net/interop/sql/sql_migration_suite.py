"""`klamm sql migrate` and `klamm sql verify`."""

import json

from sql_client import SqlServer
from support import klamm, write

from check import Environment, check, equal, main, name, true


def migrate(*arguments, code=0):
    done = klamm("sql", "-o", "json", "migrate", "-c", "shop/ksql-migrations.properties", *arguments, code=code)
    return done.stdout + done.stderr if code else json.loads(done.stdout)


def states():
    return [migration["state"] for migration in migrate("info")["migrations"]]


@check("migrations-short", 240)
def migrations():
    with SqlServer(Environment.bootstrap) as sql:
        migrate("new-project", "shop", sql.url)
        true("initialize-metadata" in migrate("apply", "--all", code=1), "the missing step is named")
        migrate("initialize-metadata")
        first = migrate("create", "Add orders")["created"]
        equal(first, "shop/migrations/V000001__Add_orders.sql", "the file")
        create = "\ufeff-- Orders; one each.\r\nCREATE STREAM orders (item STRING) WITH (KAFKA_TOPIC='${topic}', VALUE_FORMAT='JSON', PARTITIONS=1);\r\n"
        write(first, create)
        write("shop/migrations/V000002__Ann's_copy.sql",
              "INSERT INTO orders VALUES ('a;b'); SET 'auto.offset.reset'='earliest'; CREATE STREAM order_copies AS SELECT * FROM orders;")
        third = write("shop/migrations/V000003__Cleanup.sql", "DROP STREAM;")
        topic = ["-d", f"topic={name('orders')}"]

        true("V000003" in migrate("apply", "--all", *topic, code=1), "a syntax error names its file")
        equal(migrate("apply", "--until", "2", "--dry-run", *topic)["pending"], [1, 2], "the dry run")
        equal(states(), ["PENDING"] * 3, "nothing has been applied")
        equal(migrate("apply", "--next", *topic)["applied"], [1], "--next")

        write(third, "DROP STREAM missing;")
        migrate("apply", "--all", code=1)
        equal(states(), ["MIGRATED", "MIGRATED", "ERROR"], "after a rejected statement")
        sql.await_rows("SELECT * FROM order_copies;", [["a;b"]])
        write(third, "DROP STREAM IF EXISTS missing;")
        equal([migrate("apply", "--all")["applied"] for _ in range(2)], [[3], []], "the corrected file is applied once")
        sql.await_rows("SELECT version, state FROM migration_schema_versions WHERE version_key = 'CURRENT';", [["3", "MIGRATED"]])

        equal(migrate("validate")["applied"], 3, "validate")
        write(first, create.replace("item", "article"))
        true("V000001" in migrate("validate", code=3), "a changed file is named")
        migrate("destroy-metadata")
        equal([it for it in sql.topics() if "MIGRATION" in it], [], "the topics of the metadata")


@check("verify-short", 180)
def verify():
    def differences(code):
        done = klamm("sql", "-o", "json", "verify", "--original", old.url, "--url", new.url, "--topic-prefix", "new-", code=code)
        return {(it["kind"], it["name"], it["property"]) for it in json.JSONDecoder().raw_decode(done.stdout)[0]["differences"]}

    source = f"CREATE STREAM sales (shop STRING, amount DECIMAL(5, 2)) WITH (KAFKA_TOPIC='{name('sales')}', VALUE_FORMAT='JSON', PARTITIONS=1);"
    table = "CREATE OR REPLACE TABLE counts AS SELECT shop, COUNT(*) AS n FROM sales WHERE amount > 1 GROUP BY shop;"
    with SqlServer(Environment.bootstrap) as old, SqlServer(Environment.bootstrap, {"ksql.output.topic.name.prefix": "new-"}) as new:
        # ksqlDB shows a query with qualified names, aliases and parentheses.
        old.run(source + "CREATE TABLE COUNTS WITH (KAFKA_TOPIC='COUNTS', PARTITIONS=1, REPLICAS=1) AS SELECT SALES.SHOP SHOP, COUNT(*) N "
                "FROM SALES SALES WHERE (SALES.AMOUNT > 1) GROUP BY SALES.SHOP EMIT CHANGES;")
        new.run(source)
        equal(differences(3), {("table", "COUNTS", "exists"), ("query", "1 of COUNTS", "exists")}, "a missing table")
        new.run(table)
        equal(differences(0), set(), "the same query in other words")
        new.run(table.replace("> 1", "> 2") + "ALTER STREAM sales ADD COLUMN note STRING;")
        equal(differences(3), {("stream", "SALES", "columns"), ("query", "1 of COUNTS", "plan")}, "another filter and column")


if __name__ == "__main__":
    main("SQL migration", "")
