"""Writes the tables and charts of docs/operate/benchmarks.md from the figures of every round.

A table replaces the text between the lines `<!-- compare: NAME -->` and `<!-- end -->`; `NAMES` lists the names.
"""

import itertools
import json
import os
import re
import statistics
import sys

from comparison import summaries, tables
from harness import install

HERE = os.path.dirname(os.path.abspath(__file__))
DOCUMENT = os.path.join(os.path.dirname(os.path.dirname(os.path.dirname(HERE))), "docs", "operate", "benchmarks.md")
PICTURES = os.path.join(os.path.dirname(DOCUMENT), "performance")
MATPLOTLIB = "matplotlib==3.11.2"

#: Where the limits of the machine are among the figures; everything else is a case.
MACHINE = "this machine"

NAMES = (*summaries.SUMMARIES, "baseline", "machine")
MARKED = re.compile(r"^<!-- compare: (\S+) -->[ \t]*\n(?:(?!<!-- compare: ).*\n)*?<!-- end -->", re.MULTILINE)

#: The rows of the chart of ratios: the tables whose rows it shows, and for each of their columns a title and whether more is better.
PANELS = (
    (("defaults", "writing"), (("throughput, writing", True), ("broker CPU, writing", False))),
    (("reading",), (("throughput, reading", True), ("broker CPU, reading", False))),
    (("latency", "paced"), (("latency, p50", False), ("latency, p99", False))),
    (("footprint",), (("resident memory", False), ("start to first acknowledgement", False))),
)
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
            sides = [side for rounds in cases(found).values() for side in (rounds["klamm"], rounds["kafka"], rounds.get("baseline", []))]
            if not all(isinstance(figures, dict) for figures in (found[MACHINE], *itertools.chain(*sides))):
                raise ValueError("figures without names")
            for rounds in cases(found).values():
                tables.derive(found[MACHINE], rounds)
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
    text = replaced(text, summaries.every(results[MACHINE], compared))
    with open(DOCUMENT, "w", encoding="utf-8") as file:
        file.write(text)
    yield DOCUMENT
    os.makedirs(PICTURES, exist_ok=True)
    drawing = json.dumps({"ratios": ratios(compared), "limits": limits(results[MACHINE], compared)})
    script = os.path.join(HERE, "pictures.py")
    yield from install.command([install.python("plots", MATPLOTLIB), script, PICTURES], "drawing", input=drawing).splitlines()


def replaced(text, found):
    """The text with the tables between their markers. A table without new figures stays as it is."""
    page, marked = os.path.relpath(DOCUMENT), MARKED.findall(text)
    if len(marked) != text.count("<!-- compare: "):
        raise Unfit(f"{page}: each <!-- compare: NAME --> needs a line of its own, and a line <!-- end --> after it")
    if not marked or not set(marked) <= set(NAMES):
        raise Unfit(f"{page} needs markers <!-- compare: NAME --> and <!-- end --> around its tables, with these names only: {', '.join(NAMES)}")
    for name in NAMES:
        if (name in found) != (name in marked):
            print(f"the table '{name}' is not written: {f'{page} has no marker for it' if name in found else 'it has no figures'}", file=sys.stderr)

    def table(match):
        return "\n".join([f"<!-- compare: {match[1]} -->", "", *found[match[1]], "", "<!-- end -->"]) if match[1] in found else match[0]

    return MARKED.sub(table, text)


def ratios(compared):
    """What the chart of ratios shows: groups of cases, each with two panels."""
    groups = []
    for names, columns in PANELS:
        rows = [row for name in names for row in summaries.rows(summaries.SUMMARIES[name], compared)]
        panels = []
        for at, (title, more) in enumerate(columns):
            found = [tables.compare(row.rounds, row.figures[at]) for row in rows]
            # A logarithmic axis cannot show zero.
            marks = [{"ratio": mark.ratio, "rounds": mark.ratios} if mark and min(mark.ratio, *mark.ratios) > 0 else None for mark in found]
            panels.append({"title": title, "more": more, "rows": marks})
        if rows:
            groups.append({"cases": [row.label for row in rows], "panels": panels})
    return groups


def limits(machine, compared):
    """What the picture of limits shows: groups of bars. Of the cases that a client could only read, the fastest one."""
    simple = {name: rounds for name, rounds in compared.items() if all(tables.compare(rounds, key) for _, keys in BOUNDS.values() for key in keys)}
    if not simple:
        return None
    name = max(simple, key=lambda name: tables.compare(simple[name], "fetch_newest").klamm)
    groups = []
    for title, (bounds, figures) in BOUNDS.items():
        bars = [("machine", label, machine[key]) for key, label in bounds.items() if key in machine]
        for key, label in figures.items():
            bars += [(kind, label, statistics.median(tables.column(simple[name], kind, key))) for kind in ("klamm", "kafka")]
        groups.append({"title": title, "bars": bars})
    return {"case": name, "groups": groups}
