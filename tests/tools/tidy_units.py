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


def wrap(members: list[str], neighbour: pathlib.Path, name: str) -> pathlib.Path:
    """Writes a file that includes the members, and gets the compile command of its neighbour."""
    # Clang's analyzer examines included source files only in a file with this name.
    unit = neighbour.with_name(f"UnifiedSource_{name}")
    unit.write_text("".join(
        f'#include "{os.path.abspath(file)}"  // NOLINT(bugprone-suspicious-include)\n'
        for file in members))
    return unit


def main():
    build, remaining = pathlib.Path(sys.argv[1]).resolve(), set(sys.argv[2:])
    # Test files that the build joins have no compile command either. Each is checked alone.
    for joined in sorted(build.glob("**/joined_*.cc")):
        for file in re.findall(r'^#line 1 "(.*)"', joined.read_text(), re.M):
            if file in remaining:
                remaining.remove(file)
                print(file, wrap([file], joined, f"{os.path.basename(file)[:-3]}_{joined.name}"))
    for unity in sorted(build.glob("**/Unity/unity_*_cxx.cxx")):
        included = map(os.path.relpath, re.findall(r'^#include "(.*)"', unity.read_text(), re.M))
        members = [file for file in included if file in remaining]
        if not members:
            continue
        remaining -= set(members)
        print(*members, wrap(members, unity, unity.name))
    for file in sorted(remaining):
        print(file, file)


if __name__ == "__main__":
    main()
