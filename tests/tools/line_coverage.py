#!/usr/bin/env -S python3 -B
"""Prints the line coverage of the product, and its folders and files with the most unreached lines.

  line_coverage.py BUILD_DIRECTORY      of the preset coverage, after its tests have run

Writes the count of every line to coverage.info there, in the format of lcov.
"""
import collections
import os
import pathlib
import subprocess
import sys
from collections.abc import Iterable

from registered import SOURCE

MODULES = ("client", "mapreduce", "proto", "raft", "server", "shardctrler")
ROWS = 25


def export(build: pathlib.Path) -> pathlib.Path:
    profile, counts = build / "coverage.profdata", build / "coverage.info"
    subprocess.run(["llvm-profdata-22", "merge", "--failure-mode=all", "-o", profile,
                    *build.glob("profiles/*.profraw")], check=True)
    # Test programs contain the instances of templates and the inline functions that only they use.
    programs = [f"--object={file}" for pattern in ("bin/*", "client/*.so", "tests/**/*_tests")
                for file in build.glob(pattern) if file.is_file()]
    with counts.open("w") as output:
        subprocess.run(["llvm-cov-22", "export", "--format=lcov", "--skip-functions",
                        f"--instr-profile={profile}", build / "bin/kvd", *programs],
                       stdout=output, check=True)
    return counts


def summarize(lcov: Iterable[str], source: pathlib.Path) -> str:
    lines: collections.Counter[str] = collections.Counter()
    unreached: collections.Counter[str] = collections.Counter()
    file = ""
    for record in lcov:
        if record.startswith("SF:"):
            file = os.path.relpath(record[3:].strip(), source)
        elif record.startswith("DA:") and file.split("/")[0] in MODULES:
            for part in ("", os.path.dirname(file) + "/", file):
                lines[part] += 1
                unreached[part] += record.strip().endswith(",0")
    if not lines:
        sys.exit("the profiles have no line of the product")
    text = []
    for title, is_folder in ("Folder", True), ("File", False):
        parts = [part for part, count in unreached.most_common()
                 if part and count and part.endswith("/") == is_folder]
        text += [f"Unreached   Lines  {title}",
                 *(f"{unreached[part]:9} {lines[part]:7}  {part}" for part in parts[:ROWS]), ""]
    reached = lines[""] - unreached[""]
    text.append(f"line coverage: {reached / lines['']:.1%} ({reached} of {lines['']})")
    return "\n".join(text)


if __name__ == "__main__":
    with export(pathlib.Path(sys.argv[1])).open() as records:
        print(summarize(records, SOURCE))
