"""Tables with MySQL's common column types, changes to them, and the configuration that captures them."""

from typing import Any

from servers import HOST, MysqlProtocol

#: Each type with two values.
TYPES = [
    ("TINYINT", "-128", "127"), ("TINYINT UNSIGNED", "255", "0"), ("TINYINT(1)", "1", "0"), ("SMALLINT", "-32768", "1"),
    ("SMALLINT UNSIGNED", "65535", "1"), ("MEDIUMINT", "-8388608", "8388607"), ("MEDIUMINT UNSIGNED", "16777215", "1"),
    ("INT", "-2147483648", "2147483647"), ("INT UNSIGNED", "4294967295", "1"), ("INT(6) UNSIGNED ZEROFILL", "12", "0"),
    ("BIGINT", "-9223372036854775808", "1"), ("BIGINT UNSIGNED", "9223372036854775807", "1"),
    ("FLOAT", "1.5", "-0.1"), ("FLOAT(7,2)", "12345.67", "-0.25"), ("DOUBLE", "1e300", "-0.1"),
    ("DECIMAL(10,2)", "-12345678.91", "0.05"), ("DECIMAL(65,30)", "12345678901234567890123456789012345.000000000000000000000000000001", "0"),
    ("DECIMAL(4,4)", "-0.0001", "0"), ("DECIMAL", "1000000000", "-1"), ("BIT(1)", "1", "0"), ("BIT(12)", "b'101000000001'", "1"),
    ("BIT(64)", "0x8000000000000001", "0"), ("YEAR", "1901", "2155"), ("DATE", "'1000-01-01'", "'9999-12-31'"),
    ("TIME", "'23:59:59'", "'00:00:00'"), ("TIME(2)", "'00:00:01.10'", "'12:00:00.99'"), ("TIME(6)", "'01:02:03.000004'", "'12:00:00.5'"),
    ("DATETIME", "'1969-12-31 23:59:59'", "'2024-02-29 12:00:00'"), ("DATETIME(3)", "'2024-02-29 12:00:00.120'", "'1900-01-01'"),
    ("DATETIME(6)", "'9999-12-31 23:59:59.999999'", "'1970-01-01 00:00:00.000001'"),
    ("TIMESTAMP", "'1970-01-01 00:00:01'", "'2038-01-19 03:14:07'"), ("TIMESTAMP(3)", "'2024-02-29 12:00:00.120'", "'2024-02-29 12:00:00'"),
    ("TIMESTAMP(6)", "'2024-02-29 12:00:00.000001'", "'2024-02-29 12:00:00.5'"),
    ("CHAR(5)", "'ab '", "''"), ("CHAR(100)", "'größe 名前 \U0001f600'", "'\\0\\\\\"'"), ("VARCHAR(10)", "'a;''b '", "''"),
    ("VARCHAR(300) CHARACTER SET latin1", "'€ größe'", "'a'"), ("VARCHAR(9) CHARACTER SET utf16", "'名\U0001f600'", "'a'"),
    ("TINYTEXT", "'a'", "''"), ("TEXT", "'line\\nbreak'", "''"), ("MEDIUMTEXT CHARACTER SET utf8mb3", "'名'", "''"), ("LONGTEXT", "REPEAT('x', 70000)", "''"),
    ("BINARY(4)", "0x0100", "0xffffffff"), ("VARBINARY(300)", "0x00ff00", "''"), ("BLOB", "0xdeadbeef", "''"), ("LONGBLOB", "0x00", "''"),
    ("ENUM('small','x large','größe')", "'größe'", "'small'"), ("SET('a','b','c','d','e','f','g','h','i')", "'a,i'", "''"),
    ("JSON", """'{"b": [1, 2.5, null, true, 70000, 18446744073709551615], "aa": {"c": "\\\\"é\\\\n"}}'""", "'\"text\"'"),
    ("JSON", "JSON_ARRAY(CAST(1.50 AS DECIMAL(4,2)), DATE '2024-02-29', TIME '01:02:03.5', TIMESTAMP '2024-02-29 12:00:00', 0x01ff)", "'null'"),
    ("POINT", "ST_GeomFromText('POINT(1.5 2)', 4326)", "POINT(0, 0)"), ("GEOMETRY", "ST_GeomFromText('LINESTRING(0 0, 1 1)')", "POINT(1, 2)"),
]
COLUMNS = ", ".join(f"c{number} {kind}" for number, (kind, _, _) in enumerate(TYPES))
REQUIRED = """(id INT AUTO_INCREMENT PRIMARY KEY, a INT NOT NULL DEFAULT -7, b VARCHAR(9) NOT NULL DEFAULT 'it''s', c DECIMAL(5,2) DEFAULT 1.5,
    d DATE DEFAULT '2024-02-29', e DATETIME(3) NOT NULL DEFAULT CURRENT_TIMESTAMP(3), f TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP,
    g TIMESTAMP NULL DEFAULT CURRENT_TIMESTAMP, h ENUM('x','y') DEFAULT 'y', i BIT(1) DEFAULT b'1', j DOUBLE DEFAULT 0.5, k TIME DEFAULT '01:02:03',
    l TEXT DEFAULT ('a'), m INT AS (a + 1), n INT INVISIBLE, INDEX ((a * 2)))"""


def rows(table: str, first_id: int) -> str:
    """Inserts both values of each type, and nulls."""
    values = (", ".join(kind[at] for kind in TYPES) for at in (1, 2))
    return "".join(f"INSERT INTO {table} VALUES ({first_id + at}, {row});" for at, row in enumerate(values)) + f"INSERT INTO {table} (id) VALUES ({first_id + 2});"


TABLES = f"""
CREATE TABLE types (id INT PRIMARY KEY, {COLUMNS}); {rows('types', 1)}
CREATE TABLE required {REQUIRED}; INSERT INTO required () VALUES ();
CREATE TABLE keyed (a INT, b VARCHAR(9), name VARCHAR(20), `odd name` INT, PRIMARY KEY (b, a)); INSERT INTO keyed VALUES (1, 'a', 'Ann', 1), (2, 'b', 'Bob', 2);
CREATE TABLE uniq (a INT NOT NULL, hidden INT, UNIQUE KEY (a)); INSERT INTO uniq VALUES (1, 1);
CREATE TABLE keyless (a INT); INSERT INTO keyless VALUES (1);
CREATE TABLE edges (id INT PRIMARY KEY, a TIME(2), b DATE, c DATETIME NOT NULL, d TIMESTAMP NULL, e DATE);
SET sql_mode = ''; INSERT INTO edges VALUES (1, '-838:59:58.9', '0000-00-00', '0000-00-00', '0000-00-00', '0019-04-01');
CREATE TABLE zmarks (id INT PRIMARY KEY); INSERT INTO zmarks VALUES (1);
"""
CHANGES = f"""
{rows('types', 4)} UPDATE types SET c0 = 0 WHERE id < 3; DELETE FROM types WHERE id IN (1, 3);
BEGIN; INSERT INTO required () VALUES (); UPDATE keyed SET a = 3 WHERE a = 1; UPDATE keyed SET name = 'Bea'; COMMIT;
UPDATE uniq SET hidden = 2; UPDATE keyless SET a = 2; DELETE FROM keyless; TRUNCATE TABLE uniq;
SET sql_mode = ''; INSERT INTO edges VALUES (2, '-00:00:01.1', '0000-00-00', '0000-00-00', '0000-00-00', '0019-04-01'); SET sql_mode = DEFAULT;
CREATE TABLE later (id INT PRIMARY KEY, {COLUMNS}); {rows('later', 1)}
CREATE TABLE later_required {REQUIRED}; INSERT INTO later_required () VALUES ();
CREATE TABLE spelled (id SERIAL, a BOOLEAN DEFAULT TRUE, b INTEGER, c NUMERIC(5,1), d DOUBLE PRECISION, e NVARCHAR(3), f FLOAT(30));
INSERT INTO spelled VALUES (1, FALSE, 1, 1.5, 1.5, 'é', 1.5);
ALTER TABLE keyed ADD extra INT DEFAULT 5 AFTER a, DROP `odd name`; INSERT INTO keyed (a, b) VALUES (4, 'd');
ALTER TABLE keyed MODIFY extra BIGINT NOT NULL FIRST, RENAME COLUMN name TO title; UPDATE keyed SET extra = 6;
CREATE TABLE copy LIKE keyed; RENAME TABLE copy TO renamed; INSERT INTO renamed SELECT * FROM keyed;
INSERT INTO zmarks VALUES (2);
"""


def capture(server: MysqlProtocol, bootstrap: str, prefix: str, server_id: int) -> dict[str, Any]:
    """The keys that every connector needs."""
    return {"connector.class": "io.debezium.connector.mysql.MySqlConnector", "database.hostname": HOST, "database.port": server.port,
            "database.user": server.user, "database.password": server.password, "database.server.id": server_id, "topic.prefix": prefix,
            "schema.history.internal.kafka.bootstrap.servers": bootstrap, "schema.history.internal.kafka.topic": f"history-{prefix}"}
