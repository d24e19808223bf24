"""The section "Beside Apache Kafka" of docs/operate/performance.md: its tables and pictures, from the figures of every round."""

import itertools
import json
import os
import statistics

from comparison import tables
from harness import install

HERE = os.path.dirname(os.path.abspath(__file__))
DOCUMENT = os.path.join(os.path.dirname(os.path.dirname(os.path.dirname(HERE))), "docs", "operate", "performance.md")
PICTURES = os.path.join(os.path.dirname(DOCUMENT), "performance")
MATPLOTLIB = "matplotlib==3.11.2"

#: Where the limits of the machine are among the figures; everything else is a case.
MACHINE = "this machine"

#: Title of a panel, and whether more is better.
PANELS = {
    "produce": ("throughput, writing", True),
    "produce_cpu": ("broker CPU per GB written", False),
    "consume": ("throughput, reading from memory", True),
    "p99": ("p99 latency at a fixed rate", False),
    "resident": ("resident memory", False),
    "start": ("start to first acknowledgement", False),
}
#: What the machine moves, and what the brokers move that is bound by it.
BOUNDS = {
    "sending to a client": (
        {"sendfile": "sendfile of a cached file", "send": "send from memory"},
        {"fetch_newest": "newest records, client discards them", "fetch_cached": "whole log, client discards it", "consume": "whole log, client decodes it"}),
    "taking from a client": (
        {"copy": "copying memory", "write": "writing a file, not synced"},
        {"produce": "records produced"}),
}


class Unfit(Exception):
    """There is nothing to write, or no place for it; the text says why."""


def load(paths):
    """Reads what `--json` has saved. Of a case that is in several files the last one counts."""
    results = {}
    for path in paths:
        try:
            with open(path, encoding="utf-8") as file:
                found = json.load(file)
            sides = [rounds[kind] for rounds in cases(found).values() for kind in ("klamm", "kafka")]
            if not all(isinstance(figures, dict) for figures in (found[MACHINE], *itertools.chain(*sides))):
                raise ValueError("figures without names")
        except OSError as error:
            raise Unfit(f"{path}: {error.strerror}") from error
        except (ValueError, KeyError, TypeError, AttributeError) as error:
            raise Unfit(f"{path} is not what --json saves") from error
        results.update(found)
    return results


def cases(results):
    """The rounds of each case."""
    return {name: rounds for name, rounds in results.items() if name != MACHINE}


def write(results):
    """Writes the tables, then the pictures; yields the path of each file that is written.

    Raises `Unfit` before anything is written, and `install.Missing` if pictures cannot be drawn here.
    """
    compared = {name: rounds for name, rounds in cases(results).items() if rounds["klamm"] and rounds["kafka"]}
    if not compared:
        raise Unfit("no case was measured with both brokers: the document stays as it is")
    with open(DOCUMENT, encoding="utf-8") as file:
        text = file.read()
    for table in (tables.machine(results[MACHINE]), *(tables.summary(corner, compared) for corner in tables.SUMMARIES)):
        text = replaced(text, list(table))
    with open(DOCUMENT, "w", encoding="utf-8") as file:
        file.write(text)
    yield DOCUMENT
    os.makedirs(PICTURES, exist_ok=True)
    drawing = json.dumps({"ratios": ratios(compared), "limits": limits(results[MACHINE], compared)})
    script = os.path.join(HERE, "pictures.py")
    yield from install.command([install.python("plots", MATPLOTLIB), script, PICTURES], "drawing", input=drawing).splitlines()


def replaced(text, table):
    """The text with this table in the place of the one with the same head."""
    head = "\n".join(table[:2]) + "\n"
    if head not in text:
        raise Unfit(f"{os.path.relpath(DOCUMENT)} has no table with this head:\n{head}")
    begin = text.index(head)
    return text[:begin] + "\n".join(table) + text[text.index("\n\n", begin):]


def ratios(compared):
    """What the picture of ratios shows: panels with a row for each case."""
    panels = []
    for key, (title, more) in PANELS.items():
        found = [tables.summarized(rounds, key) for rounds in compared.values()]
        panels.append({"title": title, "more": more, "rows": [row and {"ratio": row.ratio, "rounds": row.ratios} for row in found]})
    return {"cases": list(compared), "panels": panels}


def limits(machine, compared):
    """What the picture of limits shows: groups of bars. Of the cases that a client could only read, the fastest one."""
    simple = {name: rounds for name, rounds in compared.items() if tables.compare(rounds, "fetch_cached")}
    if not simple:
        return None
    name = max(simple, key=lambda name: tables.compare(simple[name], "fetch_newest").klamm)
    groups = []
    for title, (bounds, figures) in BOUNDS.items():
        bars = [("machine", label, machine[key]) for key, label in bounds.items() if key in machine]
        for key, label in figures.items():
            bars += [(kind, label, statistics.median(figures[key] for figures in simple[name][kind])) for kind in ("klamm", "kafka")]
        groups.append({"title": title, "bars": bars})
    return {"case": name, "groups": groups}
