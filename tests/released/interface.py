#!/usr/bin/env python3
"""Lists what programs, scripts and dashboards can rely on, one item a line.

  interface.py BIN                   prints the interface of the programs in BIN (kvd and kvctl)
  interface.py BIN --covers FILE...  names each line of these files that BIN lacks; exit code 1 if
                                     there is one

The command lines come from --help, settings from `kvctl setting list`, gRPC methods, fields and
values from the server's reflection, metrics and routes from its HTTP port.
"""
import argparse
import json
import pathlib
import re
import sys
import time
import urllib.error
import urllib.request

import descriptors
from stores import Cluster, run, until

ROUTES = ["/healthz", "/metrics"]
# Of --help: "  -o,--output TEXT:{text,json}=text", "  --no-wait{false}   Only begin it" and
# "  key TEXT REQUIRED           The key".
OPTION = re.compile(r"^  (-[^ {]+)(?:{false})?( [A-Z]+)?(?::{([^}]*)})?(?=[ :=]|$)")
WORD = re.compile(r"^  ([a-z][a-z0-9_-]*)(?: |$)")
# A command and its aliases: "  join-token, invite          Print a join token".
NAMES = re.compile(r"^  ([a-z][a-z0-9-]*(?:, [a-z][a-z0-9-]*)*)(?: |$)")


def command_line(program, path=(), aliases=True):
    """Commands, arguments and flags of a program, from the help texts of all its commands."""
    name = " ".join([program.name, *path])
    section = ""
    for line in run(program, *path, "--help").splitlines():
        heading = re.match(r"^([A-Z].*):$", line)
        if heading:
            section = heading.group(1)
        elif section.endswith("commands"):
            match = NAMES.match(line)
            names = match.group(1).split(", ") if match else []
            for command in names if aliases else names[:1]:
                yield f"command {name} {command}"
                yield from command_line(program, (*path, command), aliases)
        elif section == "Positionals":
            argument = WORD.match(line)
            if argument:
                yield f"argument {name} {argument.group(1)}"
        else:
            option = OPTION.match(line)
            for flag in option.group(1).split(",") if option else []:
                yield f"flag {name} {flag}{' VALUE' if option.group(2) else ''}"
                for choice in (option.group(3) or "").split(","):
                    if choice:
                        yield f"choice {name} {flag} {choice}"


def settings(kvctl, address):
    for group, command in (("setting", ["setting"]), ("job-setting", ["job", "setting"])):
        told = json.loads(run(kvctl, "--connect", address, "-o", "json", *command, "list"))
        for setting in told["settings"]:
            yield f"{group} {setting['name']}"


def served(http):
    """Metrics and routes."""
    for route in ROUTES:
        try:
            with urllib.request.urlopen(f"http://{http}{route}", timeout=10) as answer:
                text = answer.read().decode()
        except urllib.error.HTTPError:
            continue
        yield f"route {route}"
        for metric in re.findall(r"^# TYPE (\S+ \S+)$", text, re.MULTILINE):
            yield f"metric {metric}"


def interface(binaries, address):
    lines = set()
    for program in ("kvd", "kvctl"):
        lines.update(command_line(binaries / program))
    lines.update(settings(binaries / "kvctl", address))
    lines.update(descriptors.describe(address))
    return lines


def missing(released, lines, http):
    """What was released and is not there. Some metrics appear with the first round of figures."""
    deadline = time.monotonic() + 20
    while True:
        lacks = [line for line in released if line not in lines]
        late = any(line.startswith(("metric", "route")) for line in lacks)
        if not late or time.monotonic() > deadline:
            return lacks
        time.sleep(0.2)
        lines.update(served(http))


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("binaries", type=pathlib.Path, metavar="BIN")
    parser.add_argument("--covers", type=pathlib.Path, metavar="FILE", nargs="+")
    options = parser.parse_args()
    with Cluster(0, binaries=options.binaries) as cluster:
        cluster.start(1)
        until(lambda: "OK" in cluster.ctl("put", "a", "b", code=None))
        http = f"127.0.0.1:{cluster.port(1) + 1}"
        lines = interface(options.binaries, cluster.address())
        if options.covers is None:
            time.sleep(5)  # for figures that are not there from the start on
            lines.update(served(http))
            print("\n".join(sorted(lines)))
            return 0
        files = [file.read_text().splitlines() for file in options.covers]
        released = sorted(set().union(*files))
        lacks = missing(released, lines, http)
    for line in lacks:
        print("missing:", line)
    print(f"{len(released) - len(lacks)} of {len(released)} released items are there")
    return 1 if lacks or not all(files) else 0


if __name__ == "__main__":
    sys.exit(main())
