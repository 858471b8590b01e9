"""The properties of the build that keep it quick. KVD_BUILD is a configured build directory."""
import json
import os
import pathlib
import re
import shlex
import subprocess
import tempfile
import unittest

from registered import SOURCE

BUILD = pathlib.Path(os.environ.get("KVD_BUILD", SOURCE / ".build/tests"))


def commands_of(build):
    """The compile commands by their object files, without the flags that ccache ignores."""
    found = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        words = [word.replace(str(build), "BUILD") for word in shlex.split(entry["command"])
                 if not word.startswith(("-Werror", "-fmacro-prefix-map="))]
        found[words[words.index("-o") + 1]] = words
    return found


class Build(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()

    def shell(self, command):
        return subprocess.check_output(command, shell=True, cwd=self.home, text=True)

    @unittest.skipUnless(BUILD.name == "tests", "this is not the build of the preset tests")
    def test_the_tests_run_the_objects_of_the_quick_start(self):
        self.shell(f"cmake -S {shlex.quote(str(SOURCE))} --preset release -B release")
        release, tests = commands_of(self.home / "release"), commands_of(BUILD)
        self.assertGreater(len(release), 30)
        self.assertEqual([name for name in release if release[name] != tests.get(name)], [])

    def test_the_compiler_cache_sees_no_path_of_the_checkout(self):
        for name, words in commands_of(BUILD).items():
            if "kvd_test_paths" not in name:
                self.assertEqual([word for word in words
                                  if word.startswith("-D") and re.search("BUILD/|=\"?/", word)], [])
        for unit in BUILD.glob("units/*.cc"):
            self.assertIsNone(re.search('^#(include|line 1) "/', unit.read_text(), re.M), unit)

    def test_the_unwinder_of_kvd_takes_no_lock_of_the_loader(self):
        libraries = self.shell(f"ldd {shlex.quote(str(BUILD))}/bin/kvd")
        unwinder = re.search(r"libgcc_s\S* => (.*) \(0x", libraries)[1]
        self.assertNotIn("dl_iterate_phdr", self.shell(f"nm -D {shlex.quote(unwinder)}"))

    def test_an_edited_file_is_compiled_alone(self):
        (self.home / "CMakeLists.txt").write_text(f"""
            cmake_minimum_required(VERSION 4.4)
            project(small CXX)
            set(KVD_UNITY ON)
            set(KVD_UNIT_FILES_MAX 10)
            include("{SOURCE}/deploy/cmake/unity.cmake")
            add_executable(small main.cc code.cc)
            kvd_compile_together(small)
            kvd_write_units()""")
        (self.home / "main.cc").write_text("int Code();\nint main() { return Code(); }\n")
        commit = "git -c user.name=a -c user.email=a@example.org commit -qam change"

        def compiled(code=None):
            if code is not None:
                (self.home / "code.cc").write_text(f"int Code() {{ return {code}; }}\n")
            return set(re.findall(r"Building .*/(\w+)\.cc\.o", self.shell("ninja -C build")))

        self.shell(f"echo 'int Code() {{ return 0; }}' >code.cc; git init -q; git add .; {commit};"
                   "cmake -G Ninja -B build")
        both = {"small_1", "small_1_edited"}
        self.assertEqual([compiled(), compiled(), compiled(1), compiled(2)],
                         [both, set(), both, {"small_1_edited"}])
        self.assertEqual(self.shell("build/small; echo $?"), "2\n")
        self.shell(commit)
        self.assertEqual(compiled(), both)
        self.assertEqual(self.shell("build/small; echo $?"), "2\n")
