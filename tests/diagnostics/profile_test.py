"""kvctl debug profile."""
import base64
import json
import os
import re
import subprocess
import unittest
from unittest import mock

from stores import BIN, Cluster, run, until

BUSY = "SELECT count(*) FROM generate_series(1, 2000000000) AS g(n) WHERE n % 7 = 3"


class ProfileTest(unittest.TestCase):
    def setUp(self):
        self.cluster = self.enterContext(Cluster())

    def profile(self, *words):
        return self.cluster.spawn(*self.cluster.kvctl(), "debug", "profile", 1, *words,
                                  stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def top(self, profile, reader=("go", "tool", "pprof", "-top", "-unit=MB")):
        """The report of a profile. Go's pprof is quick, but does not find the functions."""
        (self.cluster.home / "profile").write_bytes(profile)
        return run(*reader, BIN / "kvd", self.cluster.home / "profile")

    def skip_without_jemalloc(self):
        if "libjemalloc" not in run("ldd", BIN / "kvd"):
            self.skipTest("this build does not use jemalloc")

    def test_a_cpu_profile_shows_a_query(self):
        self.cluster.ctl("sql", "--detach", BUSY)
        until(lambda: "RUNNING" in self.cluster.ctl("job", "list").upper())
        profile = self.profile("--seconds", 1).communicate()[0]
        self.cluster.stop(1)
        self.assertNotIn("PROFILE", self.cluster.log(1))
        self.assertIn("AttemptRunner::Run", self.top(profile, ("google-pprof", "--text")))

    def test_a_heap_profile_shows_stored_values(self):
        self.skip_without_jemalloc()
        with mock.patch.dict(os.environ, MALLOC_CONF="lg_prof_sample:19"):
            self.cluster.stop(1)
            self.cluster.start(1)
        for n in range(6):
            self.cluster.ctl("put", f"k{n}", text="x" * 2_000_000)
        top = self.top(self.profile("--heap").communicate()[0])
        self.assertGreater(float(re.search(r"of ([\d.]+)MB total", top)[1]), 10, top)
        self.assertIn("[kvd]", top)
        self.assertNotRegex(top, r"100% .*libjemalloc")

    def test_a_bundle_has_profiles_only_on_request(self):
        self.assertNotIn("profile", self.cluster.ctl("debug", "bundle"))
        bundle = json.loads(self.cluster.ctl("debug", "bundle", "--profile-seconds", 1))
        self.assertIn("Type: cpu", self.top(base64.b64decode(bundle["cpu_profile_1"]["base64"])))
        self.assertIn("heap_profile_1", bundle)

    def test_json_output_has_the_profile_in_base64(self):
        self.skip_without_jemalloc()
        taken, = self.cluster.json("debug", "profile", 1, "--heap")
        self.assertTrue(base64.b64decode(taken["base64"]).startswith(b"heap profile: "))

    def test_a_new_profile_replaces_a_long_one_and_a_profile_does_not_delay_a_stop(self):
        first = self.profile("--seconds", 120)
        until(lambda: "taking a CPU profile" in self.cluster.log(1))
        self.assertIn("Type: cpu", self.top(self.profile("--seconds", 1).communicate()[0]))
        self.assertIn(b"has replaced this one", first.communicate()[1])
        last = self.profile("--seconds", 119)
        until(lambda: "seconds=119" in self.cluster.log(1))
        self.cluster.stop(1)
        self.assertIn(b"stopping", last.communicate()[1])

    def test_refusals_name_their_cause(self):
        self.assertIn("the stores are 1", self.cluster.ctl("debug", "profile", 7, code=2))
        with mock.patch.dict(os.environ, MALLOC_CONF="prof:false"):
            self.cluster.stop(1)
            self.cluster.start(1)
        bundle = self.cluster.ctl("debug", "bundle", "--profile-seconds", 1, code=None)
        self.assertIn("the bundle lacks heap_profile_1: a heap profile needs", bundle)


if __name__ == "__main__":
    unittest.main()
