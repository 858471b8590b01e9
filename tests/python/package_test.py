"""The package builds offline and installs, and the examples of its documentation run."""
import re
import shutil
import sys

import pytest

import kvd
from kvd._core.protocol import descriptor_pb2
from stores import BIN, SOURCE, run

PACKAGE = SOURCE / "client/python"


def examples(page):
    blocks = re.findall(r"^```python\n(.*?)^```", page.read_text(), re.M | re.S)
    assert blocks
    return "\n".join(blocks)


def wheel(tree):
    """Built from the sdist."""
    run(sys.executable, "-m", "build", "--no-isolation", tree / "client/python")
    return next(tree.glob("client/python/dist/*-py3-none-any.whl"))


def git_url(tree):
    for words in (["init"], ["add", "."], ["commit", "-m", "package"]):
        run("git", "-c", "user.name=test", "-c", "user.email=test@localhost", *words, cwd=tree)
    return f"git+file://{tree}#subdirectory=client/python"


@pytest.mark.parametrize("source", [wheel, git_url])
def test_the_readme_runs_in_a_fresh_environment(db, kvd_store, tmp_path, source):
    shutil.copytree(PACKAGE, tmp_path / "tree/client/python")
    run(sys.executable, "-m", "venv", "--system-site-packages", tmp_path / "venv")
    python = tmp_path / "venv/bin/python"
    run(python, "-m", "pip", "install", "--no-index", "--no-build-isolation", "--no-cache-dir",
        source(tmp_path / "tree"))
    assert list(tmp_path.glob("venv/lib/*/site-packages/kvd/py.typed"))
    program = examples(PACKAGE / "README.md").replace("127.0.0.1:7480", kvd_store.address)
    run(python, "-I", "-c", program)
    assert db.get("account/b") == b"30"


@pytest.mark.parametrize("page", ["python.md", "collections.md"])
def test_the_examples_of_the_guide_run(db, kvd_store, python, page):
    program = examples(SOURCE / "docs/guides" / page)
    python("-c", program.replace("127.0.0.1:7480", kvd_store.address))


def test_the_program_of_the_main_readme_runs(db, python):
    db.put("stock/mug", "10")
    python("-c", examples(SOURCE / "README.md"))
    assert db.get("stock/mug") == b"9"
    with db.queue("shipments").take() as work:
        assert work.value == b"mug for ann"


def test_the_tutorial_is_short_and_prints_what_it_shows(db, python):
    page = SOURCE / "docs/guides/shop.md"
    assert len(examples(page).splitlines()) < 150
    shown = re.search(r"^```text\n(.*?)^```", page.read_text(), re.M | re.S)[1]
    assert python("-c", examples(page)).strip() == shown.strip()


def test_generated_stubs_work_beside_the_package(python, tmp_path):
    run("protoc", f"--python_out={tmp_path}", "kvd/v1/common.proto", cwd=SOURCE / "proto")
    python("-c", "from kvd.v1 import common_pb2; import kvd; kvd.connect().get('k')", cwd=tmp_path)


def test_the_descriptors_and_the_version_are_current(tmp_path):
    run(PACKAGE / "update-protocol.sh", tmp_path / "fresh")
    fresh, committed = (
        [file for file in descriptor_pb2.FileDescriptorSet.FromString(path.read_bytes()).file
         if file.package == "kvd.v1"]
        for path in (tmp_path / "fresh", PACKAGE / "kvd/_core/protocol.binpb"))
    assert fresh == committed, "run client/python/update-protocol.sh"
    assert kvd.__version__ in run(BIN / "kvd", "--version")
