"""While a target is down, the cluster keeps the history for its chain, up to --history-max."""
from stores import until
from targets import TICKS_PER_SECOND, Bucket, TargetTest


class Outage(TargetTest):
    def test_a_chain_survives_unless_its_history_is_too_large(self):
        source = self.enterContext(self.stores("--retention-s", 1, "--write-buffer-mb", 1))
        other = self.enterContext(self.stores())
        kept, abandoned = Bucket(self.s3, "kept"), Bucket(self.s3, "abandoned")
        source.fill("before/", 100)
        self.schedule(source, kept, "--history-max", "100%")
        disk_bytes = int(source.json("store", "list")[0]["stores"][0]["disk_size"])
        before = self.schedule(source, abandoned, "--history-max", f"{5e7 / disk_bytes:.10f}%")
        keys_before = source.ctl("scan")
        self.assertAlmostEqual(int(source.status(abandoned)["history_bytes_max"]), 500_000,
                               delta=5000)

        self.s3.down = True
        source.ctl("delete", "--prefix", "before/0000", "--no-atomic")  # no undo window
        during, keys_during = source.now(), source.ctl("scan")
        until(lambda: source.fill("during/", 100, 2000)
              or source.status(abandoned)["abandoned_reason"])
        until(lambda: "backup-chain-abandoned" in source.problems(abandoned))
        until(lambda: source.problems(kept) == {"backup-failed"})
        until(lambda: source.metric("kvd_backup_history_bytes", kept))
        status = source.status(kept)
        self.assertTrue(status["error"] and not status["abandoned_reason"], status)
        self.assertLess(int(status["restorable"]), during)
        until(lambda: source.now() > during + 5 * TICKS_PER_SECOND)

        self.s3.down = False
        for target, chains in ((kept, 1), (abandoned, 2)):
            source.await_backup(target)
            self.assertEqual(len(target.chains()), chains)
            self.assert_restores(other, target, source.ctl("scan"))
        self.assert_restores(other, kept, keys_during, "--at", during)
        self.assert_restores(other, abandoned, keys_before, "--at", before)
        other.refusal("restore", abandoned, "--replace", "--at", during)
        until(lambda: not source.problems(kept) and not source.problems(abandoned))
        # No pin is left behind.
        until(lambda: source.now()
              and "before/" not in source.ctl("scan", "--at", during, code=None))
