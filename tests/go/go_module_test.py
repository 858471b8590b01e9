"""The checks and the tests of the module in client/go."""
import os
import pathlib
import re
import subprocess

from stores import BIN, SOURCE, run

MODULE = SOURCE / "client/go"


def go(*words: str, folder: pathlib.Path = MODULE) -> str:
    """Has no timeout, because the first run also compiles the libraries."""
    done = subprocess.run([MODULE / "debian-go.sh", *words], cwd=folder, text=True, check=False,
                          env={**os.environ, "KVD_BIN": str(BIN)}, capture_output=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_the_generated_code_is_current() -> None:
    run(MODULE / "kvdpb/generate.py", "--check")


def test_vet() -> None:
    go("vet", "./...")
    go("vet", ".", folder=SOURCE / "tests/go/driver")


def test_the_tests_and_examples_pass_with_the_race_detector() -> None:
    output = go("test", "-race", "-vet=off", "-count=1", "-v", "./...")
    assert "--- PASS: Test" in output and "--- PASS: Example" in output and "SKIP" not in output


def test_go_mod_names_all_imported_modules() -> None:
    imports = go("list", "-f", '{{join .Imports "\\n"}}', "./...")
    module = re.compile(r"^\t?(\w+\.[\w.]+/\w+)", re.M)
    assert set(module.findall(imports)) == set(module.findall((MODULE / "go.mod").read_text()))


def test_the_guide_shows_the_examples_that_run(tmp_path: pathlib.Path) -> None:
    guide = (SOURCE / "docs/guides/go.md").read_text()
    program, *excerpts = re.findall(r"```go\n(.*?)```", guide, re.S)
    (tmp_path / "main.go").write_text(program)
    go("vet", "main.go", folder=tmp_path)
    examples = " ".join((MODULE / "example_test.go").read_text().split())
    assert excerpts and [one for one in excerpts if " ".join(one.split()) not in examples] == []
