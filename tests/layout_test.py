"""The source tree shows the design: small folders, one library each, no include cycle."""
import collections
import graphlib
import os
import pathlib
import re
import unittest

SOURCE = pathlib.Path(__file__).resolve().parents[1]
# Each module, with the modules whose headers it may include.
MODULES = {"proto": (), "raft": ("proto",), "shardctrler": ("proto",), "mapreduce": ("proto",),
           "client": ("proto", "mapreduce"),
           "server": ("proto", "raft", "shardctrler", "mapreduce")}
FOUNDATION = "proto/foundation/"
# Folders that are not built with kvd_folder(): public headers, examples, and the code of programs
# that must not link the other libraries.
OWN_RULES = re.compile(r"/(include|examples)/|/version/|/steady_wait/|worker/(guest|lua)/")


def files_by_folder():
    found = {}
    for top in (*MODULES, "deploy", "docs", "tests"):
        for folder, _, names in os.walk(SOURCE / top):
            if "__pycache__" not in folder and "node_modules" not in folder:
                found[os.path.relpath(folder, SOURCE)] = names
    return found


def includes_between(folders):
    """Maps each folder to the other folders that it includes, with one example each."""
    edges = collections.defaultdict(dict)
    for folder, names in folders.items():
        for name in (name for name in names if name.endswith((".h", ".cc"))):
            text = (SOURCE / folder / name).read_text()
            for header in re.findall(r'^#include "(.+)"', text, re.M):
                other = os.path.dirname(header)
                if other != folder and os.path.basename(header) in folders.get(other, ()):
                    edges[folder][other] = f"{folder}/{name} includes {header}"
    return edges


def library_of(folder):
    return "kvd_" + folder.replace("/", "_")


def declared_libraries():
    """Maps each library of kvd_folder() to its public and its private dependencies."""
    libraries = {}
    for module in MODULES:
        text = (SOURCE / module / "CMakeLists.txt").read_text()
        for folder, arguments in re.findall(r"^kvd_folder\(([\w/]+)([^)]*)\)", text, re.M):
            public, _, private = arguments.partition("PRIVATE_DEPS")
            libraries[library_of(f"{module}/{folder}")] = (public.split(), private.split())
    return libraries


def visible_from(library, libraries):
    found, pending = set(), [*libraries[library][0], *libraries[library][1]]
    while pending:
        name = pending.pop()
        if name in libraries and name not in found:
            found.add(name)
            pending += libraries[name][0]
    return found


class LayoutTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folders = files_by_folder()
        cls.edges = includes_between(cls.folders)
        cls.libraries = declared_libraries()

    def test_no_include_cycle_between_folders(self):
        self.assertGreater(len(self.edges), 50)
        try:
            graphlib.TopologicalSorter(self.edges).prepare()
        except graphlib.CycleError as error:
            cycle = error.args[1]
            self.fail("\n".join(self.edges[user][used] for used, user in zip(cycle, cycle[1:])))

    def test_modules_include_only_the_modules_below_them(self):
        def allowed(folder, other):
            user, used = folder.split("/")[0], other.split("/")[0]
            if folder.startswith(FOUNDATION):
                return other.startswith(FOUNDATION)
            return user == used or user not in MODULES or used in MODULES[user]
        self.assertEqual([example for folder, others in self.edges.items()
                          for other, example in others.items() if not allowed(folder, other)], [])

    def test_each_folder_is_a_library(self):
        for folder, names in self.folders.items():
            has_code = any(name.endswith((".h", ".cc")) for name in names)
            if has_code and folder.startswith((*MODULES,)) and not OWN_RULES.search(folder + "/"):
                self.assertIn(library_of(folder), self.libraries.keys())

    def test_includes_are_declared_dependencies(self):
        undeclared = [
            example
            for folder, others in self.edges.items() if library_of(folder) in self.libraries
            for other, example in others.items() if library_of(other) in self.libraries
            if library_of(other) not in visible_from(library_of(folder), self.libraries)]
        self.assertEqual(undeclared, [])
