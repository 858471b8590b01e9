#!/usr/bin/env python3
"""Groups source files into translation units for clang-tidy, as the build groups them.

  tidy_units.py BUILD_DIRECTORY FILE ...

Prints a line for each unit, the largest first: its members, then the file to check. The units and
their compile commands are written to BUILD_DIRECTORY/tidy. The members of a unit share the time
that it takes to parse their headers.
"""
import json
import os
import pathlib
import re
import shutil
import sys

from registered import read_units


def includable(file: str, folder: pathlib.Path) -> pathlib.Path:
    """The file, or for a test a copy with a namespace of its own, as write_units.cmake makes it."""
    if not file.endswith("_test.cc"):
        return pathlib.Path(file).resolve()
    scope = re.sub(r"\W", "_", file)
    copy = folder / file
    copy.parent.mkdir(parents=True, exist_ok=True)
    copy.write_text(re.sub(r"(?m)^(namespace kvd[a-z_:]*) {$", rf"\1::{scope} {{",
                           pathlib.Path(file).read_text()))
    return copy


def main() -> None:
    build, remaining = pathlib.Path(sys.argv[1]).resolve(), set(sys.argv[2:])
    folder = build / "tidy"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir()
    commands = json.loads((build / "compile_commands.json").read_text())
    command_of = {os.path.basename(one["file"]): one for one in commands}
    lines = []
    for name, files in read_units(build).items():
        members = [file for file in files if file in remaining]
        if not members:
            continue
        remaining -= set(members)
        # Clang's analyzer examines included source files only in a file with this name.
        unit = folder / f"UnifiedSource_{name}.cc"
        unit.write_text("".join(
            f'#include "{includable(file, folder)}"  // NOLINT(bugprone-suspicious-include)\n'
            for file in members))
        built = command_of[f"{name}.cc"]
        commands.append({"directory": built["directory"], "file": str(unit),
                         "command": built["command"].replace(built["file"], str(unit))})
        lines.append([*members, str(unit)])
    (folder / "compile_commands.json").write_text(json.dumps(commands))
    lines += [[file, file] for file in sorted(remaining)]
    for line in sorted(lines, key=lambda line: -sum(map(os.path.getsize, line[:-1]))):
        print(*line)


if __name__ == "__main__":
    main()
