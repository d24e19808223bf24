"""The tables that summarize all cases, in Markdown. A case has a row only for what its `measures` name."""

import dataclasses
import statistics
from collections.abc import Iterator

from comparison import tables
from comparison.cases import CASES, Case
from comparison.schedule import Rounds


@dataclasses.dataclass(frozen=True)
class Line:
    """A kind of row: the measurement that it shows, the figure of each column, and what follows the name of the case."""

    measure: str
    figures: tuple[str, ...]
    suffix: str = ""


@dataclasses.dataclass(frozen=True)
class Summary:
    """A table. `defaults` selects the cases with default settings, or the others; None selects all."""

    corner: str
    heads: tuple[str, ...]
    lines: tuple[Line, ...]
    defaults: bool | None = None


@dataclasses.dataclass(frozen=True)
class Row:
    """A row of a table, or of a chart."""

    label: str
    case: Case
    rounds: Rounds
    figures: tuple[str, ...]


WRITING = ("produced, MB/s", "broker CPU, µs per 16 KiB")
READING = ("read, MB/s", "broker CPU, s/GB")
LATENCY = ("p50, ms", "p99, ms")
PRODUCE = Line("produce", ("produce", "produce_cpu_batch"))

#: By the name in their markers.
SUMMARIES = {
    "defaults": Summary("default settings", WRITING, (PRODUCE,), defaults=True),
    "latency": Summary("from producer to consumer", LATENCY, (Line("end_to_end", ("end_to_end_p50", "end_to_end_p99")),)),
    "writing": Summary("writing", WRITING, (PRODUCE, Line("follow", ("follow_produce", "follow_cpu_batch"))), defaults=False),
    "reading": Summary("reading", READING, (
        Line("consume", ("consume", "consume_cpu")),
        Line("fetch", ("fetch_newest", "fetch_newest_cpu"), ": newest 8 MiB, discarded"),
        Line("fetch", ("fetch_cached", "fetch_cached_cpu"), ": whole log, discarded"),
        Line("cold", ("cold", "cold_cpu"), ": from the disk"))),
    "paced": Summary("time to the acknowledgement", LATENCY, (
        Line("paced", ("p50", "p99"), ": fixed rate"), Line("busy", ("busy_p50", "busy_p99"), ": half of Kafka's rate"))),
    "footprint": Summary("memory and start", ("resident, MB", "start to first acknowledgement, s"), (Line("footprint", ("resident", "start")),)),
}


def rows(summary: Summary, results: dict[str, Rounds]) -> list[Row]:
    """The rows for which Klamm has figures, in the order of `CASES`."""
    known = {case.name: case for case in CASES}
    cases = [case for case in CASES if case.name in results] + [Case(name) for name in results if name not in known]
    return [Row(case.name + line.suffix, case, results[case.name], line.figures)
            for line in summary.lines for case in cases
            if summary.defaults in (None, case.defaults) and line.measure in case.measures and tables.column(results[case.name], "klamm", line.figures[0])]


def every(machine: dict[str, float], results: dict[str, Rounds]) -> dict[str, list[str]]:
    """The lines of all tables that have rows, by the name in their markers."""
    found = {name: table(summary, machine, results) for name, summary in SUMMARIES.items()}
    found["baseline"] = markdown(["Klamm against the baseline", "first figure", "second figure"], list(baseline(results)))
    found["machine"] = list(tables.machine(machine))
    return {name: lines for name, lines in found.items() if lines}


def table(summary: Summary, machine: dict[str, float], results: dict[str, Rounds]) -> list[str]:
    """Klamm against Kafka, and against the limits."""
    cells = [[row.label, *(cell(row.rounds, figure, "kafka") for figure in row.figures),
              tables.against_limit(machine, row.case, row.rounds, row.figures[0]), against_client(row)] for row in rows(summary, results)]
    return markdown([summary.corner, *summary.heads, "Klamm, of the machine's limit", "Klamm, of the client's limit"], cells)


def baseline(results: dict[str, Rounds]) -> Iterator[list[str]]:
    """The rows of all tables, with the baseline in the place of Kafka."""
    for summary in SUMMARIES.values():
        for row in rows(summary, results):
            if tables.compare(row.rounds, row.figures[0], "baseline"):
                yield [row.label, *(f"{head}: {cell(row.rounds, figure, 'baseline')}" for head, figure in zip(summary.heads, row.figures))]


def markdown(heads: list[str], cells: list[list[str]]) -> list[str]:
    """A table without the columns that are mostly empty; no lines if there are no rows."""
    if not cells:
        return []
    kept = [at for at in range(len(heads)) if 2 * sum(bool(row[at]) for row in cells) >= len(cells)]
    lines = ["| " + " | ".join(row[at] or "-" for at in kept) + " |" for row in (heads, *cells)]
    return [lines[0], "|---" * len(kept) + "|", *lines[1:]]


def cell(rounds: Rounds, figure: str, other: str) -> str:
    """The ratio of the medians, its range in single rounds, and both medians; only Klamm's median if the other side has none."""
    found = tables.compare(rounds, figure, other)
    if found is None:
        values = tables.column(rounds, "klamm", figure)
        return f"({tables.number(statistics.median(values))}, -)" if values else ""
    spread = f", {tables.short(min(found.ratios))} to {tables.short(max(found.ratios))}<br>" if len(found.ratios) > 1 else " "
    return f"**{tables.short(found.ratio)}**{spread}({tables.number(found.klamm)}, {tables.number(found.other)})"


def against_client(row: Row) -> str:
    """Klamm's throughput as a share of what the producer could send."""
    limits = tables.column(row.rounds, "klamm", "client_limit")
    if row.figures[0] not in ("produce", "follow_produce") or not limits:
        return ""
    limit = statistics.median(limits)
    return f"{min(1, statistics.median(tables.column(row.rounds, 'klamm', row.figures[0])) / limit):.0%} of {tables.number(limit)} MB/s"
