"""The figures of a case and of the machine, as tables in Markdown."""

import dataclasses
import statistics

from comparison.limits import limit
from comparison.machine import LIMITS

SIDES = ("klamm", "kafka", "baseline")

#: Name and unit.
FIGURES = {
    "start": ("start to first acknowledgement", "s"),
    "produce": ("produced", "MB/s"),
    "produce_cpu": ("broker CPU, produce", "s/GB"),
    "produce_cpu_records": ("the same", "s per million records"),
    "produce_cpu_batch": ("the same", "µs per 16 KiB"),
    "client_cores": ("CPU use of the producer", "cores"),
    "client_thread_cores": ("of its busiest thread", "cores"),
    "client_limit": ("the producer's limit at that cost", "MB/s"),
    "consume": ("consumed from memory", "MB/s"),
    "consume_cpu": ("broker CPU, consume from memory", "s/GB"),
    "consume_cpu_records": ("the same", "s per million records"),
    "fetch_newest": ("fetched by a client that only reads, the newest 8 MiB again and again", "MB/s"),
    "fetch_newest_cpu": ("broker CPU for that", "s/GB"),
    "sendfile_newest": ("`sendfile` of this machine / that", "times"),
    "fetch_cached": ("fetched by a client that only reads, all of the log", "MB/s"),
    "fetch_cached_cpu": ("broker CPU for that", "s/GB"),
    "sendfile_cached": ("`sendfile` of this machine / that", "times"),
    "cold": ("consumed from the disk", "MB/s"),
    "cold_cpu": ("broker CPU, consume from the disk", "s/GB"),
    "cold_cpu_records": ("the same", "s per million records"),
    "cold_read": ("read from the disk for it", "MB"),
    "follow_produce": ("produced while others follow", "MB/s"),
    "follow": ("consumed by all who follow", "MB/s"),
    "follow_cpu": ("broker CPU, produce and all who follow", "s/GB"),
    "follow_cpu_batch": ("the same", "µs per 16 KiB"),
    "end_to_end_p50": ("latency from producer to consumer, p50", "ms"),
    "end_to_end_p99": ("latency from producer to consumer, p99", "ms"),
    "end_to_end_p99.9": ("latency from producer to consumer, p99.9", "ms"),
    "p50": ("latency at a fixed rate, p50", "ms"),
    "p99": ("latency at a fixed rate, p99", "ms"),
    "p99.9": ("latency at a fixed rate, p99.9", "ms"),
    "busy_p50": ("latency at half of Kafka's highest rate, p50", "ms"),
    "busy_p99": ("latency at half of Kafka's highest rate, p99", "ms"),
    "busy_p99.9": ("latency at half of Kafka's highest rate, p99.9", "ms"),
    "resident": ("resident memory", "MB"),
    "written": ("written to disk", "MB"),
}


@dataclasses.dataclass(frozen=True)
class Comparison:
    """A figure of Klamm and of another side: the medians, and the ratio in each round."""

    klamm: float
    other: float
    ratios: list

    @property
    def ratio(self):
        """Klamm's median divided by the other side's."""
        return self.klamm / self.other


def derive(limits, rounds):
    """Adds the figures that follow from others, unless they are there already."""
    for figures in (figures for side in SIDES for figures in rounds.get(side, ())):
        for name in ("produce_cpu", "follow_cpu"):
            if name in figures:
                figures.setdefault(f"{name}_batch", figures[name] * 16384 / 1000)
        for name in ("newest", "cached"):
            if figures.get(f"fetch_{name}") and "sendfile" in limits:
                figures.setdefault(f"sendfile_{name}", limits["sendfile"] / figures[f"fetch_{name}"])


def column(rounds, side, key):
    """A side's values of a figure, one for each round that has it."""
    return [figures[key] for figures in rounds.get(side, ()) if key in figures]


def compare(rounds, key, other="kafka"):
    """Compares a figure of Klamm with another side's; None if one of them has none."""
    ours, theirs = column(rounds, "klamm", key), column(rounds, other, key)
    if not ours or not theirs or min(theirs) <= 0:
        return None
    return Comparison(statistics.median(ours), statistics.median(theirs), [a / b for a, b in zip(ours, theirs)])


def against_limit(limits, load, rounds, key):
    """Klamm's figure as a share of the machine's limit, with the resource that sets the limit; empty if there is none."""
    bound, values = limit(limits, load, key), column(rounds, "klamm", key)
    if not bound or not values:
        return ""
    share = f"{short(100 * bound.share(statistics.median(values)))}%"
    return f"{share}{':' if bound.unit == 'ms' else ' of'} {number(bound.value)} {bound.unit} ({bound.cause})"


def number(value):
    """A figure in three digits or so."""
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"


def short(value):
    """A ratio in two digits or so."""
    return f"{value:,.0f}" if value >= 10 else f"{value:.2g}"


def machine(limits):
    """The limits of the machine."""
    yield "| this machine, without a broker | |"
    yield "|---|---|"
    for key, (name, unit) in LIMITS.items():
        if key in limits:
            yield f"| {name} | {number(limits[key])} {unit} |"


def case(limits, load, rounds):
    """All figures of a case."""
    sides = [side for side in SIDES if rounds.get(side)]
    others = [side for side in sides if side != "klamm"]
    yield f"\n**{load.name}** (`{load.flush}`, {load.producers} producer{'s' * (load.producers > 1)}, batches of {load.batch // 1024} KiB)\n"
    heads = ["", *sides, *(head for side in others for head in (f"klamm / {side}", "rounds")), "klamm, of the machine's limit"]
    yield "| " + " | ".join(heads) + " |"
    yield "|---" * len(heads) + "|"
    for key, (name, unit) in FIGURES.items():
        columns = [column(rounds, side, key) for side in sides]
        if not any(columns):
            continue
        cells = [name, *(f"{number(statistics.median(values))} {unit}" if values else "" for values in columns)]
        for found in (compare(rounds, key, side) for side in others):
            cells += [f"**{number(found.ratio)}**", f"{number(min(found.ratios))} to {number(max(found.ratios))}"] if found else ["", ""]
        yield "| " + " | ".join([*cells, against_limit(limits, load, rounds, key)]) + " |"
