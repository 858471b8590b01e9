"""A store without replicas reads the input of its tasks from other stores."""
import collections
import json
import re
import signal
import unittest
import urllib.request

from outputs import Store
from stores import until

READER = 4
# Each prefix is a map task. The three replicas take the first tasks, and keep the last ones.
PREFIXES = "abcdefghij"
REMOTE_TASKS = {3, 4, 5, 6}
WORDS = {"short": 300_000, "wide": 5_000, "large": 2, "temporary": 3}


class Stores(Store):
    def kvctl(self, user=None):
        return [*super().kvctl(user)[:-1], self.address(max(self.processes))]

    def page(self, n, path, **fields):
        url = f"http://127.0.0.1:{self.port(n) + 1}/{path}"
        body = json.dumps(fields).encode() if fields else None
        with urllib.request.urlopen(url, body, timeout=60) as response:
            return response.read().decode()

    def call(self, method, **fields):
        return json.loads(self.page(READER, f"api/v1/Jobs/{method}", **fields))


class RemoteInput(unittest.TestCase):
    def setUp(self):
        stores = self.stores = self.enterContext(Stores(3))
        stores.ctl("setting", "set", "auto-balance", 0)
        stores.ctl("setting", "set", "cores-per-group", 64)
        stores.start(READER, "--job-threads", 8)
        # A page ends after many deleted keys, after many rows, at its size, or after one value.
        for prefix, text in {"d/1/": "gone\n" * WORDS["short"], "e/": "short\n" * WORDS["short"],
                             "f/": f"{'wide':1000}\n" * WORDS["wide"]}.items():
            stores.ctl("import", "-", "--prefix", prefix, "--format", "text", text=text)
        stores.ctl("delete", "--prefix", "d/1/")
        for n in range(WORDS["temporary"]):
            stores.ctl("put", f"d/2/{n}", "temporary", "--ttl-ms", 3_600_000)
        for n in range(WORDS["large"]):
            stores.ctl("put", f"g/{n}", "-", text="large".ljust(8 << 20))

    def count_words(self):
        """Checks a word count, and returns the map tasks that the reader has completed."""
        inputs = [word for prefix in PREFIXES for word in ("--input", f"prefix:{prefix}/")]
        out = self.stores.ctl("job", "run", "word-count", *inputs, "--split-mb", 1024,
                              "--allow-empty")
        self.assertEqual({word: int(n) for word, n in map(str.split, out.splitlines())}, WORDS)
        job_id = self.stores.call("ListJobs", limit=1)["jobs"][0]["job_id"]
        report = self.stores.call("GetJob", job_id=job_id, attempts=True)
        self.assertEqual(int(report["job"]["counters"]["kvd.map_temporary"]), WORDS["temporary"])
        self.assertNotIn("FAILED", [attempt["state"] for attempt in report["attempts"]])
        return {attempt.get("task", 0) for attempt in report["attempts"]
                if (attempt["phase"], int(attempt["store_id"]), attempt["state"])
                == ("MAP", READER, "DONE")}

    def input_bytes(self):
        found = re.findall(r'^kvd_job_input_bytes_total{source="(\w+)"} (\S+)',
                           self.stores.page(READER, "metrics"), re.M)
        return collections.Counter({source: float(total) for source, total in found})

    def await_remote_tasks(self):
        """Repeats the job until the reader has read each of REMOTE_TASKS in pages. The order of the
        polls decides which tasks it gets, and a page that times out leads to a scan."""
        left = set(REMOTE_TASKS)

        def count():
            before, tasks = self.input_bytes(), self.count_words()
            if (self.input_bytes() - before).keys() == {"remote"}:
                left.difference_update(tasks)
            return not left
        until(count, 240)

    def test_replicas_serve_the_rows_also_while_one_is_frozen(self):
        self.await_remote_tasks()
        leaders = {int(one["leader_store_id"])
                   for one in self.stores.json("group", "list")[0]["groups"]}
        self.stores.processes[max({1, 2, 3} - leaders)].send_signal(signal.SIGSTOP)
        self.await_remote_tasks()
