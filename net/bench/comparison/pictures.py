"""Draws the pictures of docs/operate/performance.md: `python pictures.py DIRECTORY`, with what they show as JSON in the standard input.

Runs by itself, with an interpreter that has matplotlib. Prints the paths of the files. The same figures give the same files.
"""

import json
import math
import os
import sys

import matplotlib
from matplotlib.figure import Figure
from matplotlib.ticker import FixedLocator, FuncFormatter, NullLocator

#: Of Klamm, Kafka and the machine; they differ in brightness, too.
COLORS = {"klamm": "#1f5fa8", "kafka": "#e0922f", "machine": "#9aa3ad"}
NAMES = {"klamm": "Klamm", "kafka": "Kafka", "machine": "this machine"}
INK, GRID, BETTER, ROUND = "#24292f", "#d8dee4", "#e3f3e6", "#c2410c"

STYLE = {
    "svg.fonttype": "none", "svg.hashsalt": "klamm", "font.family": "sans-serif", "font.sans-serif": ["DejaVu Sans", "Verdana", "Arial"], "font.size": 9,
    "text.color": INK, "axes.labelcolor": INK, "axes.edgecolor": GRID, "xtick.color": INK, "ytick.color": INK, "axes.titlesize": 10,
    "axes.titleweight": "bold", "path.simplify": False,
}


def ratios(groups):
    """Panels of Klamm's figures divided by Kafka's: a row for each case, a bar for the medians, a dot for each round."""
    heights = [len(group["cases"]) + 0.2 for group in groups]
    figure = Figure(figsize=(11, 0.5 + sum(0.55 + 0.21 * height for height in heights)), facecolor="white", layout="constrained")
    for axes, group in zip(figure.subplots(len(groups), 2, sharey="row", squeeze=False, height_ratios=heights), groups):
        for place, panel in zip(axes, group["panels"]):
            ratio_panel(place, panel)
        axes[0].set_yticks(range(len(group["cases"])), group["cases"])
        axes[0].set_ylim(len(group["cases"]) - 0.4, -0.6)
    figure.suptitle("Klamm's figure divided by Kafka's. Green: Klamm is better. Bar: medians. Dots: single rounds.", fontsize=10)
    return figure


def ratio_panel(axes, panel):
    """One figure in all cases."""
    values = [value for row in panel["rows"] if row for value in (row["ratio"], *row["rounds"])]
    low, high = min([0.5, *values]) / 1.3, max([2, *values]) * 1.3
    axes.set_xscale("log")
    axes.set_xlim(low, high)
    axes.axvspan(*((1, high) if panel["more"] else (low, 1)), color=BETTER, linewidth=0)
    axes.axvline(1, color=INK, linewidth=1)
    rows = [(at, row) for at, row in enumerate(panel["rows"]) if row]
    strokes(axes, [((low, high), (at, at)) for at, _ in rows], color=GRID, linewidth=0.5)
    strokes(axes, [((row["ratio"],) * 2, (at - 0.3, at + 0.3)) for at, row in rows], color=COLORS["klamm"], linewidth=3.5, solid_capstyle="butt")
    rounds = [(value, at) for at, row in rows for value in row["rounds"] if len(row["rounds"]) > 1]
    strokes(axes, [((value, value), (at, at)) for value, at in rounds], color=ROUND, linewidth=4, solid_capstyle="round")
    axes.set_title(panel["title"])
    steps = (1, 2, 5) if high / low < 100 else (1,)
    axes.xaxis.set_major_locator(FixedLocator([step * 10.0 ** power for power in range(-4, 5) for step in steps]))
    axes.xaxis.set_minor_locator(NullLocator())
    axes.xaxis.set_major_formatter(FuncFormatter(lambda value, _: f"{value:g}"))
    axes.tick_params(length=0)


def strokes(axes, lines, **style):
    """Draws lines, or dots as lines without length, as a single path: one element for each would make the file three times as large."""
    points = [[value for line in lines for value in (*line[axis], math.nan)] for axis in (0, 1)]
    axes.plot(*points, **style)


def limits(found):
    """Bars: what the machine moves without a broker, and what both brokers moved."""
    groups = found["groups"]
    figure = Figure(figsize=(9, 0.9 + sum(0.6 + 0.24 * len(group["bars"]) for group in groups)), facecolor="white", layout="constrained")
    axes = figure.subplots(len(groups), 1, sharex=True, squeeze=False, height_ratios=[len(group["bars"]) + 1 for group in groups]).flatten()
    longest = max(value for group in groups for _, _, value in group["bars"])
    for place, group in zip(axes, groups):
        kinds, labels, values = zip(*group["bars"])
        place.barh(range(len(values)), values, color=[COLORS[kind] for kind in kinds], height=0.75)
        for at, value in enumerate(values):
            place.text(value + longest * 0.008, at, f"{value:,.0f}", va="center")
        place.set_yticks(range(len(values)), [f"{NAMES[kind]}: {label}" for kind, label in zip(kinds, labels)])
        place.set_ylim(len(values) - 0.4, -0.6)
        place.set_xlim(0, longest * 1.1)
        place.set_title(group["title"] + ", MB/s", loc="left")
        place.spines[["top", "right", "bottom"]].set_visible(False)
        place.tick_params(length=0, labelbottom=False)
    figure.suptitle(f"What the machine moves at best, and what the brokers moved; case: {found['case']}", fontsize=10)
    return figure


def main():
    """Draws whatever there are figures for."""
    matplotlib.rcParams.update(STYLE)
    drawings = json.load(sys.stdin)
    for draw in (ratios, limits):
        if drawings[draw.__name__]:
            path = os.path.join(sys.argv[1], f"{draw.__name__}.svg")
            draw(drawings[draw.__name__]).savefig(path, bbox_inches="tight", pad_inches=0.15, metadata={"Date": None, "Creator": None})
            print(path)


if __name__ == "__main__":
    main()
