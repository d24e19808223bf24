"""Reads a directory of objects with pyarrow, DuckDB and fastavro, which `s3_suite.py` installs for it.

    s3_readers.py DIRECTORY EXTENSION READER...

It writes a pickle to standard output: the rows that each reader finds.
"""

import glob
import pickle
import sys
from typing import Any

import duckdb
import fastavro
import pyarrow.dataset


def with_pyarrow(directory: str, extension: str) -> list[Any]:
    """Everything in the directory, as a data set with Hive's partitions."""
    return pyarrow.dataset.dataset(directory, format=extension, partitioning="hive").to_table().to_pylist()


def with_duckdb(directory: str, extension: str) -> list[Any]:
    """The files that a glob finds."""
    database = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 1})
    database.execute("SET TimeZone = 'UTC'")
    result = database.execute(f"SELECT * FROM read_{extension}(?, hive_partitioning = true)", [f"{directory}/**/*.{extension}"])
    names = [column[0] for column in result.description]
    return [dict(zip(names, row)) for row in result.fetchall()]


def with_fastavro(directory: str, extension: str) -> list[Any]:
    """The files that a glob finds."""
    rows: list[Any] = []
    for path in sorted(glob.glob(f"{directory}/**/*.{extension}", recursive=True)):
        with open(path, "rb") as file:
            rows += fastavro.reader(file)
    return rows


READERS = {"pyarrow": with_pyarrow, "duckdb": with_duckdb, "fastavro": with_fastavro}

if __name__ == "__main__":
    pickle.dump({name: READERS[name](sys.argv[1], sys.argv[2]) for name in sys.argv[3:]}, sys.stdout.buffer)
