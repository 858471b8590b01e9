#!/usr/bin/env python3
"""Groups source files into translation units for clang-tidy, as the unity build groups them.

  tidy_units.py BUILD_DIRECTORY FILE ...

Prints a line for each unit: its members, then the file to check. Most of clang-tidy's time goes
into library headers, which the members of a unit share.
"""
import os
import pathlib
import re
import sys


def main():
    build, remaining = pathlib.Path(sys.argv[1]).resolve(), set(sys.argv[2:])
    for unity in sorted(build.glob("**/Unity/unity_*_cxx.cxx")):
        included = map(os.path.relpath, re.findall(r'^#include "(.*)"', unity.read_text(), re.M))
        members = [file for file in included if file in remaining]
        if not members:
            continue
        remaining -= set(members)
        # Clang's analyzer examines included source files only in a file with this name. The file
        # gets the compile command of its neighbour.
        unit = unity.with_name(f"UnifiedSource_{unity.name}")
        unit.write_text("".join(
            f'#include "{os.path.abspath(file)}"  // NOLINT(bugprone-suspicious-include)\n'
            for file in members))
        print(*members, unit)
    for file in sorted(remaining):
        print(file, file)


if __name__ == "__main__":
    main()
