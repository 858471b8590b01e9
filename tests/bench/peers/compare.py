#!/usr/bin/python3 -B
"""Compares tests/run.sh's build with a released one and with etcd 3.5, cell by cell in turn.

Prints a Markdown table of medians. Exit code 1: a cell is over 5 % worse than the release.
"""
import argparse
import collections
import contextlib
import pathlib
import re
import statistics
import subprocess
import sys

import chart
from cells import CELLS
from systems import Etcd, Kvd

RATE_TURNS = 3


def run_round(systems, cells, seconds, figures):
    with contextlib.ExitStack() as stack:
        for system in systems.values():
            stack.enter_context(system).load("load", 256, None, sdk=True)
        # A restart after the load doubles etcd's read rate.
        etcd = systems["etcd"]
        for n in (1, 2, 3):
            etcd.stop(n)
            etcd.start(n)
            etcd.settle()
        for cell in cells:
            # Rates follow the machine's speed, which changes within seconds.
            for name, system in [*systems.items()] * (RATE_TURNS if cell.higher_is_better else 1):
                figure = cell.measure(system, seconds)
                if figure is not None:
                    figures[cell][name].append(figure)
                    print(f"{cell.name}: {name} {figure:,.0f}", file=sys.stderr, flush=True)


def ratio(runs, peer):
    """The median over pairs of adjacent runs."""
    return statistics.median(ours / theirs for ours, theirs in zip(runs["kvd"], runs[peer]))


def print_table(results):
    print("| Measurement | kvd | Release | etcd | kvd / release | kvd / etcd |")
    print("|---" * 6 + "|")
    for cell, of in results.items():
        figures = [f"{statistics.median(of[name]):,.0f}" if name in of else ""
                   for name in ("kvd", "release", "etcd")]
        ratios = [f"{ratio(of, name):.2f}" if name in of else ""
                  for name in ("release", "etcd")]
        print("|", " | ".join([cell.name, *figures, *ratios]), "|")


def advantages(results, peer):
    """How many times better kvd is than the peer."""
    return {cell.name: ratio(of, peer) ** (1 if cell.higher_is_better else -1)
            for cell, of in results.items() if peer in of}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("release", type=pathlib.Path, help="the directory of the released kvd")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=3)
    parser.add_argument("--only", default="", help="a regular expression for the cells' names")
    parser.add_argument("--chart", type=pathlib.Path, help="writes an SVG chart to this file")
    options = parser.parse_args()
    cells = [cell for cell in CELLS if re.search(options.only, cell.name)]
    if not cells:
        parser.error(f"--only {options.only} matches no cell")
    etcd = subprocess.check_output(pathlib.Path(__file__).with_name("etcd35.sh"), text=True).strip()
    figures = {cell: collections.defaultdict(list) for cell in cells}
    for number in range(options.rounds):
        systems = [("kvd", Kvd()), ("release", Kvd(options.release)), ("etcd", Etcd(etcd))]
        first = number % len(systems)
        run_round(dict(systems[first:] + systems[:first]), cells, options.seconds, figures)
    print_table(figures)
    if options.chart:
        options.chart.write_text(chart.draw(
            "kvd's advantage over etcd 3.5 (logarithmic scale)", advantages(figures, "etcd")))
    worse = [name for name, times in advantages(figures, "release").items() if times < 0.95]
    if worse:
        sys.exit("over 5 % worse than the release: " + "; ".join(worse))


if __name__ == "__main__":
    main()
