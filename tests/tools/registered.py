"""The tests that CMake has registered in a build directory, and the source files that they name."""
import dataclasses
import os
import pathlib
import re
import shlex
import subprocess

SOURCE = pathlib.Path(__file__).resolve().parents[2]


@dataclasses.dataclass
class Test:
    name: str
    command: list[str]
    folder: str  # the folder of its CMakeLists.txt, relative to the source tree
    properties: dict[str, str] = dataclasses.field(default_factory=dict)

    def files(self, source: pathlib.Path) -> set[str]:
        """The source files that the command names: as paths, as modules, or as NAME_test.py."""
        folders = (source, source / self.folder, self.properties.get("WORKING_DIRECTORY", source))
        paths = (os.path.join(folder, name) for folder in folders for word in self.command
                 for name in (word, word.split(".")[0] + ".py", word + "_test.py"))
        return {os.path.relpath(path, source) for path in paths if os.path.isfile(path)}


def git(source: pathlib.Path, *arguments: str) -> list[str]:
    return subprocess.check_output(["git", "-C", source, *arguments], text=True).splitlines()


def read_units(build: pathlib.Path) -> dict[str, list[str]]:
    """The source files of each compilation unit (deploy/cmake/unity.cmake), by its name."""
    path = build / "units/list.cmake"
    lines = re.findall(r"^unit\((\S+) (.*)\)$", path.read_text() if path.exists() else "", re.M)
    return {name: files.split() for name, files in lines}


def read_tests(build: pathlib.Path, folder: str = "") -> list[Test]:
    """Reads CTest's input files. `ctest --show-only` would overwrite the log of the last run."""
    path = build / folder / "CTestTestfile.cmake"
    if folder and not path.exists():
        return []
    tests: dict[str, Test] = {}
    below = []
    for function, text in re.findall(r"^(\w+)\((.*)\)$", path.read_text(), re.M):
        name, *words = shlex.split(re.sub(r"^\[=*\[(.*?)\]=*\]", r"\1", text))
        if function == "add_test":
            tests[name] = Test(name, words, folder)
        elif function == "set_tests_properties":
            tests[name].properties.update(zip(words[1::2], words[2::2]))
        elif function == "subdirs":
            below += read_tests(build, os.path.join(folder, name))
    return [*tests.values(), *below]
