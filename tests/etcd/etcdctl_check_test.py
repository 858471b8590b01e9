"""`etcdctl check`, which loads a cluster for over a minute. Its verdict on speed is ignored."""
import unittest

from side_by_side import SideBySide


class Check(SideBySide):
    reference_size = 1

    def test_perf(self):
        for output in self.outputs("check perf --load s --auto-compact --auto-defrag"):
            self.assertIn("Throughput", output)
            self.assertNotIn("too many errors", output)
        self.same("get --prefix /etcdctl-check-perf/")

    def test_datascale(self):
        for output in self.outputs("check datascale --load s", n=1):
            self.assertIn("PASS: Approximate system memory used", output)
        self.same("get --prefix /etcdctl-check-datascale/")


if __name__ == "__main__":
    unittest.main()
