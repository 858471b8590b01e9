"""The scripts of tests/, in a small repository whose slow tools are replaced by shell scripts."""
import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from registered import SOURCE

COPIED = ("lint.sh", "release.sh", "sanitizers.sh", "allowed_skips.txt", "released/build.sh",
          "released/programs.sh", "tools/steps.sh", "tools/lint_files.py", "tools/tidy_units.py",
          "tools/report.py", "tools/registered.py")
STEPS = """cd "$(dirname "$0")/.."
source tests/tools/steps.sh
step_good() { echo good >>.build/ran; }
step_bad() { echo bad >>.build/ran; false; }
step_absent() { not_run "no tool"; }
run_steps "" "good bad absent" "$@"
"""


class Repository(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root = self.home / "repository"
        for name in COPIED:
            (self.root / "tests" / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(SOURCE / "tests" / name, self.root / "tests" / name)
        self.write(".gitignore", "/.build/")
        self.write("tests/tools/old_files.txt", "".join(f"tests/{name}\n" for name in COPIED))
        self.write(".build/tests/compile_commands.json", "[]")
        for name in "deploy/install-packages.sh", "../bin/cmake":
            self.script(name, "")
        self.shell("git init -q")

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def script(self, name, text):
        self.write(name, f"#!/bin/bash\n{text}\n")
        (self.root / name).chmod(0o755)

    def shell(self, command, code=0):
        environment = {"PATH": f"{self.home}/bin:/usr/bin:{os.environ['PATH']}", "HOME": self.home}
        done = subprocess.run(["bash", "-c", command], cwd=self.root, env=environment, text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def commit(self):
        return self.shell("git add -A && git -c user.name=a -c user.email=a@example.org "
                          "commit -qm change && git rev-parse --short HEAD").strip()

    def ran(self):
        """The words that the replaced tools have recorded since the last call."""
        return self.shell("touch .build/ran; cat .build/ran; rm .build/ran").split()


class Steps(Repository):
    def setUp(self):
        super().setUp()
        self.script("tests/long.sh", STEPS)

    def test_three_results(self):
        self.assertRegex(self.shell("tests/long.sh", 1),
                         r"good passed.*\n.*bad FAILED.*\n.*absent NOT RUN \(no tool\)")
        self.shell("tests/long.sh good")
        self.shell("tests/long.sh absent good", 77)
        self.shell("tests/long.sh good unknown", 2)

    def test_ci_accepts_only_a_listed_step(self):
        self.shell("KVD_CHECK_SKIPS=1 tests/long.sh absent", 1)
        self.write("tests/allowed_skips.txt", "long absent | no tool | why")
        self.assertIn("NOT RUN", self.shell("KVD_CHECK_SKIPS=1 tests/long.sh absent"))

    def test_a_release_resumes_on_the_same_sources(self):
        self.commit()
        self.assertRegex(self.shell("tests/release.sh long", 1),
                         r"\nrun +not run(.*\n)+long:good +passed.*\nlong:bad +FAILED.*\n"
                         r"long:absent +not run.*\n1 passed, 1 failed, 9 not run\n")
        self.assertEqual(self.ran(), ["good", "bad"])
        self.shell("tests/release.sh long", 1)
        self.assertEqual(self.ran(), ["bad"])
        self.write("untracked", "")
        self.assertIn("0 passed, 0 failed", self.shell("tests/release.sh --table", 77))
        self.shell("tests/release.sh typo", 2)

    def test_a_release_passes_if_all_checks_do_on_unchanged_sources(self):
        for name in "lint", "long", "sanitizers":
            self.script(f"tests/{name}.sh", "echo step")
        self.script("tests/run.sh", "touch edited")
        self.commit()
        self.assertIn("discarded", self.shell("tests/release.sh", 1))
        self.assertIn("7 passed, 0 failed, 0 not run", self.shell("tests/release.sh"))

    def test_a_finding_in_a_store_fails_although_the_model_test_passes(self):
        self.write(".build/asan/.keep", "")
        self.script("tests/model/run.sh", "")
        self.shell("tests/sanitizers.sh stores")
        self.write("../store.cc", "int main(int count, char**) { return count + 2147483647; }")
        self.shell("g++ -no-pie -fsanitize=address,undefined -fno-sanitize-recover=all "
                   "../store.cc -o ../s")
        self.script("tests/model/run.sh", "../s 2>/dev/null || true")
        self.assertIn("add_overflow", self.shell("tests/sanitizers.sh stores", 1))


class Lint(Repository):
    def setUp(self):
        super().setUp()
        self.script("../bin/clang-tidy-22",
                    'echo "${*: -1}" >>.build/ran; ! grep -q bad "${*: -1}"')
        self.write(".clang-tidy", "")
        self.write("a/old.cc", "bad\n")
        self.shell("echo a/old.cc >>tests/tools/old_files.txt")
        for name in "one", "two":
            self.write(f"a/{name}.cc", f'#include "a/{name}.h"\n\nint {name};\n')
            self.write(f"a/{name}.h", "")
        self.first = self.commit()

    def test_scripts_are_checked_without_history(self):
        self.script("../bin/shellcheck", 'for file in "${@:2}"; do bash -n "$file" || exit; done')
        self.script("broken.sh", "if")
        self.commit()
        self.assertRegex(self.shell("tests/lint.sh scripts", 1), "broken.sh.*syntax error")

    def test_moves_and_includes_need_no_new_check(self):
        self.shell(f"sed -i 's/^tidied=.*/tidied={self.first}/' tests/lint.sh; git mv a b; "
                   "sed -i 's,a/,b/,' b/*.cc")
        self.assertIn("lint_files.py update", self.shell("tests/lint.sh tidy", 1))
        self.commit()
        self.shell("tests/tools/lint_files.py update && grep b/old.cc tests/tools/old_files.txt")
        self.shell("tests/lint.sh tidy")
        self.assertEqual(self.ran(), [])
        self.write("b/one.h", "int more;")
        self.shell("tests/lint.sh tidy && tests/lint.sh tidy")
        self.assertEqual(self.ran(), ["b/one.cc"])
        self.write("b/two.cc", "bad")
        self.shell("tests/lint.sh tidy || tests/lint.sh tidy", 1)

    def test_tidy_is_bounded_without_its_commit(self):
        self.write("a/two.h", "int changed;")
        self.assertIn("NOT RUN", self.shell("TIDY_FILES_MAX=1 tests/lint.sh tidy", 77))
        self.assertEqual(self.ran(), ["a/two.cc"])
        self.assertEqual(self.shell("cat .build/tests/untidied.txt"), "a/one.cc\n")
        self.assertIn("NOT RUN",
                      self.shell("KVD_CHECK_SKIPS=1 TIDY_FILES_MAX=0 tests/lint.sh tidy"))
        self.assertIn("tidy passed", self.shell("TIDY_FILES_MAX=1 tests/lint.sh tidy"))


class Released(Repository):
    def test_programs_are_built_from_history_once(self):
        self.write("version", "old")
        release = self.commit()
        self.write("version", "new")
        self.commit()
        self.script("../bin/cmake", f"""echo cmake >>{self.root}/.build/ran
            mkdir -p .build/release/{{bin,client}}; cd .build/release
            tee bin/{{kvd,kvctl,kvd-worker}} client/library <../../version
            ln -sf library client/libkvd_client.so.0""")
        unpack = f"tests/released/programs.sh {release} {self.home}"
        self.shell(unpack, 77)
        self.shell(f"tests/released/build.sh {release}")
        self.assertTrue(self.ran())
        self.shell(f"tests/released/build.sh {release} && {unpack}")
        self.assertEqual(self.ran(), [])
        self.assertEqual(self.shell("cd ..; cat kvd kvctl kvd-worker libkvd*"), "old" * 4)
        self.assertIn("no commit", self.shell("tests/released/build.sh 0123456", 77))
