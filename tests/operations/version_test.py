"""The version in CMakeLists.txt is the one that programs, metrics and deployment files show."""
import re
import tempfile
import unittest
from pathlib import Path

from stores import BIN, SOURCE, Cluster, run, until

VERSION = re.search(r"project\(kvd VERSION (\S+)", (SOURCE / "CMakeLists.txt").read_text())[1]
CHANGELOG = re.findall(r"^## (\d+\.\d+\.\d+)", (SOURCE / "docs/changelog.md").read_text(), re.M)


class Version(unittest.TestCase):
    def test_programs_and_metrics(self):
        shown = re.fullmatch(r"kvd ((\S+)(?: \((\S+)\))?)\n", run(BIN / "kvd", "--version"))
        text, version, commit = shown[1], shown[2], shown[3] or ""
        self.assertEqual(version, VERSION)
        in_git = "true" in run("git", "-C", SOURCE, "rev-parse", "--is-inside-work-tree", code=None)
        self.assertEqual(bool(commit), in_git and (SOURCE / ".git").exists())
        self.assertEqual(run(BIN / "kvctl", "--version"), f"kvctl {text}\n")
        cluster = self.enterContext(Cluster(1))
        self.assertIn(text, cluster.ctl("status"))
        until(lambda: f'kvd_build_info{{commit="{commit}",version="{version}"}} 1' in run(
            "curl", "-s", "--noproxy", "*", f"http://127.0.0.1:{cluster.port(1) + 1}/metrics"))

    def test_deployment_files(self):
        self.assertEqual(CHANGELOG[0], VERSION)
        for file in ("helm/Chart.yaml", "kubernetes/kvd.yaml"):
            found = re.findall(r"(?:ersion: |image: \"?kvd:)(\d+\.\d+\.\d+)",
                               (SOURCE / "deploy" / file).read_text())
            self.assertEqual(set(found), {VERSION}, file)

    def test_the_cmake_package_accepts_each_released_version(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        run("cmake", "--install", BIN.parent, "--prefix", folder / "prefix", "--component", "sdk")
        (folder / "CMakeLists.txt").write_text(
            "cmake_minimum_required(VERSION 3.16)\nproject(user CXX)\n" + "".join(
                f"find_package(kvd {version} REQUIRED)\n" for version in ["0.1", *CHANGELOG]))
        run("cmake", "-G", "Ninja", "-S", folder, "-B", folder / "build",
            f"-DCMAKE_PREFIX_PATH={folder}/prefix")


if __name__ == "__main__":
    unittest.main()
