"""The selection of tests, on a small project that CMake configures as a unity build."""
import pathlib
import shlex
import subprocess
import tempfile
import unittest

from affected import ALWAYS, Selector
from registered import SOURCE

PROJECT = {
    ".gitignore": "/build/",
    "CMakeLists.txt": """
        cmake_minimum_required(VERSION 4.4)
        project(small CXX)
        set(KVD_UNITY ON)
        set(KVD_UNIT_FILES_MAX 10)
        include(${KVD}/deploy/cmake/unity.cmake)
        enable_testing()
        add_library(raft raft/log.cc)
        add_library(sim tests/sim/world.cc)
        add_executable(kvd server/main.cc)
        target_link_libraries(kvd raft)
        add_subdirectory(tests)
        kvd_compile_together(raft)
        kvd_compile_together(raft_tests)
        kvd_write_units()""",
    "tests/CMakeLists.txt": """
        add_executable(raft_tests raft/log_test.cc raft/vote_test.cc)
        target_link_libraries(raft_tests raft)
        add_executable(soak sim/soak.cc)
        target_link_libraries(soak sim raft)
        add_executable(driver model/driver.cc)
        add_test(NAME log COMMAND raft_tests tests/raft/log_test.cc)
        add_test(NAME vote COMMAND raft_tests tests/raft/vote_test.cc)
        add_test(NAME seeds COMMAND soak)
        set_tests_properties(log vote seeds PROPERTIES LABELS unit)
        foreach(NAME docs model tls)
          add_test(NAME ${NAME} COMMAND python3 -m unittest ${NAME}_test
            WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR}/${NAME})
        endforeach()""",
    "raft/log.cc": '#include "raft/log.h"',
    "raft/log.h": '#include "raft/entry.h"',
    "tests/sim/world.cc": '#include "tests/sim/world.h"',
    "tests/model/model_test.py": 'from tls_test import Certificates\nrun(BUILD / "driver")',
    **dict.fromkeys((
        "raft/entry.h", "server/main.cc", "tests/sim/world.h", "tests/sim/soak.cc",
        "tests/raft/log_test.cc", "tests/raft/vote_test.cc", "tests/model/driver.cc",
        "tests/docs/docs_test.py", "tests/tls/tls_test.py"), ""),
}
PROCESS_TESTS = {"docs", "model", "tls"}
ALL = {"log", "vote", "seeds", *PROCESS_TESTS}


class Affected(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        source = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(" a"))).resolve()
        for name, text in PROJECT.items():
            (source / name).parent.mkdir(parents=True, exist_ok=True)
            (source / name).write_text(text)
        subprocess.run("git init -q && cmake -G Ninja -B build -DCMAKE_CXX_COMPILER_WORKS=ON "
                       f"-DKVD={shlex.quote(str(SOURCE))}",
                       shell=True, cwd=source, check=True, capture_output=True)
        cls.selector = Selector(source, source / "build")

    def check(self, files, expected):
        self.assertEqual(set(self.selector.select(files.split())), ALWAYS | expected, files)

    def test_documentation(self):
        self.check("", set())
        self.check("README.md docs/guides/new.md", {"docs"})

    def test_a_test_file(self):
        self.check("tests/raft/log_test.cc", {"log"})
        self.check("tests/model/model_test.py tests/raft/vote_test.cc", {"model", "vote"})

    def test_a_test_file_that_another_imports(self):
        self.check("tests/tls/tls_test.py", PROCESS_TESTS)

    def test_code_of_tests_selects_only_its_users(self):
        self.check("tests/sim/world.h", {"seeds"})
        self.check("tests/model/driver.cc", {"model"})

    def test_code_of_the_product_selects_the_process_tests(self):
        self.check("server/main.cc", PROCESS_TESTS)
        self.check("raft/entry.h", ALL)

    def test_data_of_tests(self):
        self.check("tests/raft/golden/vote.txt", {"log", "vote", *PROCESS_TESTS})

    def test_unknown_files_select_everything(self):
        for file in "tests/CMakeLists.txt", "deploy/new.sh", "tests/run.sh", "tests/sim/gone.cc":
            self.check(file, ALL)
