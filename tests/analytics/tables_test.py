"""A table's columns travel with its rows, through imports, jobs, exports and restores."""
import gzip
import signal
import subprocess
import unittest

from rpc import as_user
from stores import Cluster, until

QTY_PRICE = "shop,qty,price\na,1,100\n"
PRICE_QTY = "shop,price,qty\nb,200,2\n"
LINES = "order,line,amount\n1,1,10\n1,2,20\n2,1,5\n"
TOTALS = "shop, sum(qty) as qty, sum(price) as price"
SWAPPED = "shop, sum(price) as price, sum(qty) as qty"


class Tables(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1, "--cores", 2, tls=True))
        cls.ctl = cls.cluster.ctl
        # Descriptors and rows are in different groups.
        cls.ctl("setting", "set", "cores-per-group", 1)
        until(lambda: len(cls.cluster.json("group", "list")[0]["groups"]) > 2)
        until(lambda: "OK" in cls.ctl("shard", "split", "a", code=None))
        until(lambda: "OK" in cls.ctl("shard", "move", 1, 3, code=None))
        cls.ctl("auth", "enable")
        cls.admin = as_user(cls.cluster, "admin")

    def load(self, prefix, text, *flags, name="f.csv", **options):
        return self.ctl("import", "-", "--format", "csv", "--name", name, "--prefix", prefix,
                        *flags, text=text, **options)

    def query(self, prefix, *flags, select="sum(qty)", verb="run", **options):
        return self.ctl("job", verb, "query", "--input", "prefix:" + prefix, "--select", select,
                        *flags, **options)

    def total(self, prefix, **options):
        return self.query(prefix, **options).splitlines()[1]

    def job(self, number):
        return self.cluster.json("job", "show", number)[0]

    def await_done(self, number):
        until(lambda: self.job(number)["state"] in ("DONE", "FAILED"))
        self.assertEqual(self.job(number)["state"], "DONE", self.job(number))

    def last_job(self):
        return self.admin.call("Jobs.ListJobs", limit=1).jobs[0].job_id

    def standing(self, *words):
        self.ctl("job", "run", *words, "--standing")
        number = self.last_job()
        self.addCleanup(self.ctl, "job", "cancel", number, code=None)
        return number

    def await_rows(self, job, prefix, rows):
        def published():
            self.assertNotEqual(self.job(job)["state"], "FAILED", self.job(job))
            return self.ctl("scan", prefix) == rows
        until(published)

    def backup(self, name):
        self.ctl("backup", "create", self.cluster.home / name)
        return self.cluster.home / name

    def add_user(self, user, *flags):
        self.cluster.issue("--users", user)
        self.ctl("user", "add", user, *flags)

    def file(self, name, data):
        path = self.cluster.home / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(data if isinstance(data, bytes) else data.encode())
        return path

    def files(self, prefix, *words, **options):
        return self.ctl("import", *words, "--prefix", prefix, cwd=self.cluster.home, **options)

    def test_each_row_is_read_by_the_descriptor_with_the_longest_prefix(self):
        self.load("sub/", QTY_PRICE)
        self.load("sub/2024/", PRICE_QTY)
        self.assertEqual(self.total("sub/"), "3")
        self.assertIn("all\t3", self.query("sub/", verb="dry-run"))
        self.assertEqual(self.ctl("export", "-", "--prefix", "sub/", "--format", "csv"),
                         "shop,price,qty\nb,200,2\na,100,1\n")
        self.load("shops/", "shop,city\na,Oslo\nb,Rome\n")
        join = ["--input=prefix:sub/", "--input=prefix:shops/", "-pleft-on=shop", "-pright-on=shop"]
        self.ctl("job", "run", "join-tables", *join, "--output", "prefix:joined/")
        self.assertEqual(self.query("joined/", select="city, sum(qty)").split()[2:],
                         ["Oslo", "1", "Rome", "2"])
        self.assertIn("join-tables", self.ctl("job", "run", "join", *join, code=2))
        self.assertIn("is in the table",
                      self.load("sub/", QTY_PRICE, name="2024/more.csv", code=1))
        self.load("sub/other/", "name,size\nx,1\n")
        self.assertIn("sub/other/", self.query("sub/", code=2))
        self.ctl("delete", "--prefix", "sub/other/")
        self.assertEqual(self.total("sub/"), "3")
        # An import into the empty prefix replaces the descriptors below it.
        self.ctl("delete", "--prefix", "sub/")
        self.load("sub/", QTY_PRICE, name="2024/f.csv")
        self.assertEqual(self.total("sub/2024/"), "1")

    def test_the_stores_publish_the_descriptor_of_an_output(self):
        self.load("in/", QTY_PRICE)
        self.query("in/", "--output", "prefix:out/", select=TOTALS)
        self.await_done(int(self.query("in/", "--output", "prefix:out/", select=SWAPPED,
                                       verb="submit")))
        self.assertEqual(self.total("out/"), "1")
        rows = self.cluster.json("scan", "out/") + self.cluster.json("scan", ".kvd/tables/out/")
        self.assertEqual(len({row["version"] for row in rows}), 1, rows)
        # Plain gRPC, as any SDK: no parameter names the columns.
        self.await_done(self.admin.call("Jobs.SubmitJob", spec={
            "recipe": "query", "inputs": [{"prefix": b"out/"}], "parameters": {"select": TOTALS},
            "output": {"kind": "REPLACE", "prefix": b"sdk/"}}).job_id)
        self.assertEqual(self.total("sdk/"), "1")
        self.ctl("job", "run", "copy", "--input", "prefix:out/", "--output", "prefix:copy/")
        self.assertEqual(self.total("copy/"), "1")
        self.ctl("job", "run", "word-count", "--input", "prefix:in/", "--output", "prefix:copy/")
        self.assertEqual(self.ctl("scan", ".kvd/tables/copy/"), "")
        self.assertIn("not a table", self.ctl("job", "run", "word-count", "--input", "prefix:in/",
                                              "--output", "prefix:out/words/", code=1))

    def test_an_output_gets_its_descriptor_after_ctrl_c(self):
        self.load("cin/", QTY_PRICE)
        self.query("cin/", "--output", "prefix:cout/", select=TOTALS)
        # The job waits for its turn until its client is gone.
        script = self.cluster.home / "wait.lua"
        script.write_text("function map() while true do end end")
        self.ctl("job", "setting", "set", "jobs-at-once", 1)
        self.addCleanup(self.ctl, "job", "setting", "set", "jobs-at-once", 4)
        first = int(self.ctl("job", "submit", "--map", f"lua:{script}", "--input", "prefix:cin/"))
        client = self.cluster.spawn(*self.cluster.kvctl(), "job", "run", "query", "--select",
                                    SWAPPED, "--input=prefix:cin/", "--output=prefix:cout/",
                                    stderr=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
        until(lambda: self.last_job() > first)
        client.send_signal(signal.SIGINT)
        client.wait()
        self.ctl("job", "cancel", first, code=None)
        self.await_done(first + 1)
        self.assertEqual(self.total("cout/"), "1")

    def test_a_merge_of_another_layout_is_refused(self):
        self.load("min/", QTY_PRICE)
        self.load("min2/", PRICE_QTY)
        merge = ["--output", "prefix:merged/", "--merge"]
        self.query("min/", *merge, select=TOTALS)
        self.assertIn("Nothing was written", self.query("min2/", *merge, select=SWAPPED, code=1))
        self.query("min2/", *merge, select=TOTALS)
        self.assertEqual(self.total("merged/"), "3")

    def test_a_job_at_a_timestamp_reads_the_descriptor_of_that_time(self):
        self.load("then/", QTY_PRICE)
        then = int(self.cluster.json("get", ".kvd/tables/then/")[0]["version"])
        self.ctl("delete", "--prefix", "then/")
        self.load("then/", PRICE_QTY)
        job = self.admin.call("Jobs.SubmitJob", spec={
            "recipe": "query", "inputs": [{"prefix": b"then/"}], "timestamp": then,
            "parameters": {"select": "sum(qty)"}}).job_id
        self.await_done(job)
        self.assertEqual(self.ctl("job", "result", job).split()[1], "1")

    def test_a_restore_brings_the_descriptors_of_its_rows(self):
        self.load("re/", QTY_PRICE)
        backup = self.backup("re")
        self.ctl("delete", "--prefix", "re/")
        self.load("re/", PRICE_QTY, name="g.csv")
        self.load("re/f.csv/", PRICE_QTY)
        self.assertIn("Nothing was changed",
                      self.ctl("restore", backup, "--prefix", "re/f", "--replace", code=5))
        self.assertEqual(self.total("re/"), "4")
        self.ctl("restore", backup, "--prefix", "re/", "--replace")
        self.assertEqual(self.total("re/"), "1")
        self.assertEqual(self.ctl("scan", ".kvd/tables/re/", "--keys-only").split(),
                         [".kvd/tables/re/", r".kvd/tables/re/\x00types"])
        # A part of a table restores the table's descriptor if no other rows have it.
        self.ctl("delete", "--prefix", "re/")
        self.load("re/", PRICE_QTY)
        self.ctl("restore", backup, "--range", "re/e", "re/g", "--replace")
        self.assertEqual(self.total("re/"), "1")

    def test_jobs_refuse_a_table_whose_restore_was_interrupted(self):
        self.load("half/", "qty,note\n" + f"1,{'x' * 2000}\n" * 600)
        backup = self.backup("half")
        self.add_user("slow", "--roles", "admin", "--bytes-per-second", 30_000)
        self.ctl("delete", "--prefix", "half/")
        restore = self.cluster.spawn(*self.cluster.kvctl("slow"), "restore", backup, "--prefix",
                                     "half/", "--replace", "--no-atomic")
        until(lambda: self.ctl("scan", "half/", "--limit", 1))
        restore.kill()
        restore.wait()
        self.assertIn("is incomplete: the restore", self.query("half/", code=5))
        self.ctl("restore", backup, "--prefix", "half/", "--replace")
        self.assertEqual(self.total("half/"), "600")
        self.ctl("delete", "--prefix", "half/")

    def test_jobs_refuse_a_table_whose_import_has_failed(self):
        self.load("cut/", QTY_PRICE + "b\nc,2,200\n", "--bad-records", 0, "--no-atomic", code=2)
        self.assertIn("is incomplete: the import", self.query("cut/", code=5))
        self.assertIn("is incomplete",
                      self.ctl("job", "run", "word-count", "--input", "prefix:cut/", code=1))
        self.load("cut/", PRICE_QTY, "--replace")
        self.assertEqual(self.total("cut/"), "2")

    def test_the_mark_names_the_file_that_is_incomplete(self):
        packed = gzip.compress(("qty,note\n" + f"1,{'x' * 2000}\n" * 1000).encode())
        self.file("s1.csv", "qty,note\n5,a\n")
        self.file("cut.csv.gz", packed[:-200])
        self.files("part/", "s1.csv", "cut.csv.gz", "--no-atomic", code=2)
        self.assertIn('import of "cut.csv.gz"', self.query("part/", code=5))
        self.files("part/", "s1.csv", "--replace")
        self.assertIn('import of "cut.csv.gz"', self.query("part/", code=5))
        self.file("cut.csv.gz", packed)
        self.files("part/", "cut.csv.gz", "--replace")
        self.assertEqual(self.total("part/"), "1005")
        self.file("cut.csv.gz", packed[:-200])
        self.files("part/", "s1.csv", "cut.csv.gz", "--replace", "--no-atomic", code=2)
        self.file("cut.csv.gz", "")
        self.files("part/", "cut.csv.gz", "--replace")
        self.assertEqual(self.total("part/"), "5")

    def test_a_file_is_not_stored_under_two_names(self):
        self.file("years/y23/d.csv", QTY_PRICE)
        self.file("years/y24/d.csv", QTY_PRICE)
        both = ["years/y23/d.csv", "years/y24/d.csv"]
        for prefix, first, name in (("m1/", both, both[1]), ("m2/", ["years"], "y24/d.csv")):
            self.files(prefix, *first)
            self.assertIn(f'--name "{name}" --replace',
                          self.files(prefix, both[1], "--replace", code=5))
            self.files(prefix, both[1], "--name", name, "--replace")
            self.files(prefix, *first, "--replace")
            self.assertEqual(self.total(prefix), "2")
        self.files("m1/", "years", "--replace", code=5)
        self.files("m3/", both[1])
        for again in (both, ["years"]):
            self.assertIn('as "d.csv"', self.files("m3/", *again, "--replace", code=5))
        self.assertEqual(self.total("m3/"), "1")

    def test_columns_in_another_order_go_below_the_table(self):
        self.file("jan.csv", QTY_PRICE)
        self.file("feb.csv", PRICE_QTY)
        refusal = self.files("months/", "jan.csv", "feb.csv", "--no-atomic", code=2)
        self.assertIn('"months/2/"', refusal)
        self.assertNotIn("--replace", refusal)
        self.assertEqual(self.total("months/"), "1")
        rename = ["feb.csv", "--columns", "shop,qty,price"]
        self.assertIn("renames by position", self.files("months/", *rename, code=2))
        self.files("months/2/", "feb.csv")
        self.assertEqual(self.total("months/"), "3")
        self.files("renamed/", *rename, "--header", "no", "--skip", 1)
        self.assertEqual(self.total("renamed/"), "200")

    def test_grep_stores_whole_rows(self):
        self.load("gg/", 'id,note\n1,"two\nlines"\n2,one\n')
        self.ctl("import", "-", "--prefix", "gg/json/", text='{"id": 3,\n"note": "lines"}\n')
        grep = ["job", "run", "grep", "-ppattern=lines", "--input=prefix:gg/"]
        self.ctl(*grep, "--output=prefix:gh/")
        self.assertEqual(self.query("gh/", select="id").split(), ["id", "1", "3"])
        self.ctl(*grep, "-pinvert=true", "--output=prefix:gh/")
        self.assertEqual(self.query("gh/", select="id").split(), ["id", "2"])
        # One value of a query's result may hold several rows.
        self.query("gg/f.csv/", "--output=prefix:gi/", select="top(2, id, note)")
        self.ctl(*grep[:-1], "--input=prefix:gi/", "--output=prefix:gj/")
        self.assertEqual(self.query("gj/", select="id").split(), ["id", "1"])

    def test_ctrl_c_reports_the_records_of_an_import(self):
        client = self.cluster.spawn(*self.cluster.kvctl(), "import", "-", "--prefix", "piped/",
                                    "--no-atomic", stdin=subprocess.PIPE, stderr=subprocess.PIPE,
                                    text=True)
        client.stdin.write("qty,note\n" + f"1,{'x' * 2000}\n" * 1000)
        client.stdin.flush()
        until(lambda: self.ctl("scan", "piped/", "--limit", 1, "--keys-only"))
        client.send_signal(signal.SIGINT)
        self.assertRegex(client.stderr.read(), r"up to \d+ records are stored.*--replace")
        self.assertEqual(client.wait(), -signal.SIGINT)
        self.assertIn('import of "stdin"', self.query("piped/", code=5))

    def test_replace_replaces(self):
        self.load("key/", LINES, "--key", "order")
        self.load("key/", LINES, "--key", "order,line", "--replace")
        self.assertEqual(self.total("key/", select="count(), sum(amount)"), "3\t35")
        self.assertIn("--key", self.load("key/", LINES, "--replace", code=5))
        self.ctl("put", "plain/x", "9,9,9")
        self.assertIn("without a table descriptor", self.load("plain/", LINES, code=2))

    def test_an_export_carries_its_descriptors(self):
        # An export advances the clock of the rows' group, so each format needs a new table.
        self.load("csv/", QTY_PRICE, "--no-atomic")
        self.assertEqual(self.ctl("export", "-", "--prefix", "csv/", "--format", "csv"), QTY_PRICE)
        self.load("ex/", QTY_PRICE, "--no-atomic")
        export = self.ctl("export", "-", "--prefix", "ex/")
        self.ctl("import", "-", "--prefix", "moved/", text=export)
        self.assertEqual(self.total("moved/ex/"), "1")
        self.ctl("delete", "--prefix", "ex/")
        self.load("ex/", PRICE_QTY, name="g.csv")
        self.assertIn("Nothing was changed", self.ctl("import", "-", text=export, code=5))
        self.ctl("delete", "--prefix", "ex/")
        self.ctl("import", "-", text=export)
        self.assertEqual(self.total("ex/"), "1")

    def test_a_standing_job_follows_the_descriptor_of_its_input(self):
        self.load("live/", QTY_PRICE)
        job = self.standing("query", "--input=prefix:live/", "--select", "sum(qty)",
                            "--output=prefix:sum/")
        self.ctl("delete", "--prefix", "live/")
        self.load("live/", PRICE_QTY)
        self.await_rows(job, "sum/", "sum/all\t2\n")

    def test_a_standing_job_rebuilds_its_output(self):
        self.ctl("put", "text/1", "old")
        job = self.standing("word-count", "--input=prefix:text/", "--output=prefix:words/")
        backup = self.backup("words")
        self.ctl("put", "text/1", "new")
        self.await_rows(job, "words/", "words/new\t1\n")
        self.ctl("restore", backup, "--prefix", "words/", "--replace")
        self.await_rows(job, "words/", "words/new\t1\n")
        until(lambda: self.job(job)["state"] == "PENDING")
        self.ctl("delete", "--prefix", "words/")
        self.await_rows(job, "words/", "words/new\t1\n")
        # Its own writes start no further run.
        until(lambda: self.job(job)["state"] == "PENDING")
        seen = self.job(job)["standing"]
        for _ in range(2):
            current = self.job(job)["standing"]["current"]
            until(lambda: self.job(job)["standing"]["current"] != current)
        self.assertEqual(self.job(job)["standing"]["runs"], seen["runs"])

    def test_permissions_on_rows_cover_their_descriptors(self):
        self.load("own/", QTY_PRICE)
        self.load("foreign/", QTY_PRICE)
        self.ctl("role", "grant", "ann", "read,write,job", "own/ann/")
        self.ctl("role", "grant", "ann", "read,job", "own/f.csv/")
        self.ctl("role", "grant", "bob", "write", ".kvd/")
        self.add_user("ann", "--roles", "ann")
        self.add_user("bob", "--roles", "bob")
        self.load("own/ann/", PRICE_QTY, user="ann")
        self.assertEqual(self.total("own/ann/", user="ann"), "2")
        self.assertIn("qty", self.ctl("scan", "own/f.csv/", "--table", user="ann"))
        self.ctl("get", ".kvd/tables/foreign/", user="ann", code=8)
        self.ctl("scan", ".kvd/tables/", user="ann", code=8)
        for user in ("ann", "bob"):
            self.ctl("put", ".kvd/tables/own/", "json,x", user=user, code=8)
            self.ctl("delete", "--prefix", ".kvd/", user=user, code=8)

    def test_an_import_counts_only_acknowledged_records(self):
        self.add_user("nobody")
        lines = "".join(f"count/{n}\t{n}\n" for n in range(100))
        self.assertIn("imported 0 records",
                      self.ctl("import", "-", "--format", "raw", text=lines, user="nobody", code=8))
        # A port that is reserved for this cluster, and on which no store listens.
        unreachable = subprocess.run(
            [self.cluster.kvctl()[0], "--timeout-ms", "300", "--connect", self.cluster.address(2),
             "import", "-", "--format", "raw"], input=lines, capture_output=True, text=True)
        self.assertIn("imported 0 records", unreachable.stderr)
