#!/usr/bin/env python3
"""Prints the CTest tests that the changes since a commit can affect, including uncommitted changes.

  affected.py BUILD_DIRECTORY COMMIT

The build directory must be configured, and need not be built. A file whose effect is unknown
selects all tests.
"""
import collections
import os
import pathlib
import re
import sys

from registered import SOURCE, Test, git, read_tests, read_units

# It reads the whole source tree, and takes a second.
ALWAYS = {"layout_test"}
NO_COMMENT = r"^(?![ ]*(#|//)).*"  # the beginning of a line of code


class Graph:
    """The files that are built from each file, or that include it. Paths are absolute."""

    def __init__(self, source: pathlib.Path, build: pathlib.Path, files: list[str]) -> None:
        self.users: dict[str, set[str]] = collections.defaultdict(set)
        self.programs: set[str] = set()  # executables and shared libraries
        for line in re.findall(r"^build (.*)", (build / "build.ninja").read_text(), re.M):
            left, _, right = line.replace("$ ", "\0").replace("$:", "\1").partition(": ")
            rule, _, right = right.partition(" ")
            outputs, inputs = ([
                os.path.normpath(os.path.join(build, word.replace("\0", " ").replace("\1", ":")))
                for word in side.split() if word.strip("|")] for side in (left, right))
            for path in inputs:
                self.users[path].update(outputs)
            if re.search("(EXECUTABLE|SHARED_LIBRARY|MODULE_LIBRARY)_LINKER", rule):
                self.programs.update(outputs)
        code = [source / file for file in files if file.endswith((".cc", ".h"))]
        by_name = collections.defaultdict(list)
        for file in code:
            by_name[file.name].append(str(file))
        for file in code:
            for header in re.findall(r'^#\s*include ["<](.+?)[">]', file.read_text(), re.M):
                for path in by_name[os.path.basename(header)]:
                    if path.endswith("/" + header.lstrip("./")):
                        self.users[path].add(str(file))
        for name, members in read_units(build).items():
            for member in members:
                folder = build / "units" if member.startswith("../") else source
                self.users[os.path.normpath(folder / member)].add(f"{build}/units/{name}.cc")

    def reached_from(self, path: str) -> set[str]:
        found, pending = {path}, [path]
        while pending:
            new = self.users.get(pending.pop(), set()) - found
            found |= new
            pending += new
        return found


class Selector:
    def __init__(self, source: pathlib.Path, build: pathlib.Path) -> None:
        self.source, self.build, self.tests = source, build, read_tests(build)
        files = [file for file in git(source, "ls-files", "-co", "--exclude-standard")
                 if (source / file).is_file()]
        self.graph = Graph(source, build, files)
        self.code = {file: (source / file).read_text() for file in files
                     if re.fullmatch(r"tests/(?!tools/).*\.(py|sh|cc)", file)}
        self.files = {test.name: test.files(source) for test in self.tests}
        self.process_tests = {test.name for test in self.tests
                              if "unit" not in test.properties.get("LABELS", "").split(";")}

    def of_folder(self, file: str) -> set[str]:
        """The tests of the folder of tests/ that contains the file."""
        folder = "/".join(file.split("/")[:2]) + "/"
        return {test.name for test in self.tests
                if any(path.startswith(folder)
                       for path in (test.folder + "/", *self.files[test.name]))}

    def naming(self, file: str) -> set[str]:
        return {test.name for test in self.tests if file in self.files[test.name] or (
            file.endswith(".cc") and any(file.endswith("/" + word) for word in test.command))}

    def of_program(self, program: str) -> set[str]:
        def names_it(test: Test) -> bool:
            return program in " ".join([*test.command, test.properties.get("ENVIRONMENT", "")])
        selected = {test.name for test in self.tests if names_it(test)}
        if not program.startswith(f"{self.build}/tests/"):
            return selected | self.process_tests
        # Scripts find the tools of tests by their paths.
        name = re.compile(rf"[/\"']{re.escape(os.path.basename(program))}\b(?![./])")
        for file, text in self.code.items():
            if not file.endswith(".cc") and name.search(text):
                is_module = file.endswith(".py") and self.is_used_by_scripts(file)
                selected |= self.process_tests & (
                    self.process_tests if is_module else self.of_folder(file))
        return selected

    def of_manual(self) -> set[str]:
        readers = {file for file, text in self.code.items()
                   if re.search(NO_COMMENT + r"\w\.md\b", text, re.M)}
        return self.of_folder("tests/docs/").union(*map(self.naming, readers))

    def is_used_by_scripts(self, file: str) -> bool:
        path = pathlib.Path(file)
        use = re.compile(
            rf"^\s*(from|import) {path.stem}\b|{NO_COMMENT}/{re.escape(path.name)}", re.M)
        return any(other != file and use.search(text) for other, text in self.code.items())

    def of_file(self, file: str) -> set[str]:
        everything = {test.name for test in self.tests}
        path = str(self.source / file)
        reached = self.graph.reached_from(path)
        if str(self.build / "build.ninja") in reached:
            return everything
        own = self.naming(file)
        if own and "_test." in file and not self.is_used_by_scripts(file):
            return own
        selected = own.union(*map(self.of_program, reached & self.graph.programs))
        if file.endswith(".md") or file.startswith("docs/"):
            return selected | self.of_manual()
        if file.endswith((".cc", ".h")):
            return selected or everything
        if file.startswith("tests/") and file.count("/") > 1:
            # Scripts import modules from other folders, and read their data.
            return selected | self.of_folder(file) | self.process_tests
        return everything

    def select(self, files: list[str]) -> list[str]:
        selected = set(ALWAYS)
        for file in files:
            if len(selected) < len(self.tests):
                selected |= self.of_file(file)
        return sorted(selected)


def main() -> None:
    changed = [*git(SOURCE, "diff", "--name-only", "--no-renames", sys.argv[2], "--"),
               *git(SOURCE, "ls-files", "--others", "--exclude-standard")]
    selector = Selector(SOURCE, pathlib.Path(sys.argv[1]).resolve())
    selected = selector.select(changed)
    print(f"{len(changed)} changed files can affect {len(selected)} of {len(selector.tests)} tests",
          file=sys.stderr)
    print(*selected, sep="\n")


if __name__ == "__main__":
    main()
