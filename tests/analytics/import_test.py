"""Files as people save them, through kvctl import and export."""
import csv
import gzip
import io
import itertools
import json
import lzma
import subprocess
import unittest

from stores import Cluster

ROWS = [["id", "name, full", "amount"], ["1", 'Zoë "Z"', "1,5"], ["2", "two\nlines", ""],
        ["3", "a;b|c\td", "-7"], ["1", "=1+1", "8"]]
OBJECTS = [{name: cell or None for name, cell in zip(ROWS[0], row)} for row in ROWS[1:]]


def table(delimiter=",", end="\n"):
    text = io.StringIO()
    csv.writer(text, delimiter=delimiter).writerows(ROWS)
    return text.getvalue().replace("\r\n", end)


def zstd(data):
    return subprocess.run(["zstd"], input=data, capture_output=True, check=True).stdout


class Import(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(1))
        cls.ctl, cls.prefixes = cls.cluster.ctl, (f"p{n}/" for n in itertools.count())

    def load(self, data, *flags, name="file", code=0, again=False):
        """Imports under a new prefix, and gives kvctl's messages."""
        self.prefix = self.prefix if again else next(self.prefixes)
        path = self.cluster.home / name
        path.write_bytes(data if isinstance(data, bytes) else data.encode())
        process = self.cluster.spawn(*self.cluster.kvctl(), "import", path, "--prefix", self.prefix,
                                     *flags, stderr=subprocess.PIPE, text=True)
        told = process.communicate()[1]
        self.assertEqual(process.returncode, code, told)
        return told

    def export(self, form, *flags):
        return self.ctl("export", "-", "--prefix", self.prefix, "--format", form, *flags)

    def objects(self):
        return [json.loads(line) for line in self.export("jsonl").splitlines()]

    def test_a_table_is_the_same_however_it_was_saved(self):
        forms = [table(delimiter, end) for delimiter in ",;\t|" for end in ("\n", "\r\n", "\r")]
        forms += [table().encode(name) for name in ("utf-8-sig", "utf-16", "utf-16-be", "cp1252")]
        forms += ["sep=;\n" + table(";"), "Sales,,\n,,\n" + table() + ",,\n\n", table()[:-1],
                  "# a note\n" + table(), json.dumps(OBJECTS), json.dumps(OBJECTS, indent=2)]
        forms += ["\n".join(json.dumps(one, indent=n) for one in OBJECTS) for n in (None, 1)]
        for form in forms:
            told = self.load(form)
            self.assertEqual(self.objects(), OBJECTS, (form, told))

    def test_compressed_files_are_read_whole_or_refused(self):
        data = table().encode()
        for pack in (gzip.compress, lzma.compress, zstd):
            packed = pack(data[:30]) + pack(data[30:])
            self.load(packed)
            self.assertEqual(self.objects(), OBJECTS)
            for bad in (packed[:-3], packed[:-6] + bytes([packed[-6] ^ 1]) + packed[-5:]):
                self.assertIn("corrupt or truncated", self.load(bad, code=2))

    def test_keys_that_repeat_are_told_and_the_last_row_counts(self):
        self.assertIn("3 keys are stored", self.load(table(), "--key", "id"))
        self.assertEqual(self.ctl("get", self.prefix + "1"), "1,=1+1,8")
        self.load('{"a": "x/y", "b": 1}\n{"a": "x", "b": "y/1"}', "--key", "a", "--key", "b")
        self.assertEqual(len(self.objects()), 2)
        self.assertIn("amount", self.load(table(), "--key", "di", code=2))

    def test_a_second_file_replaces_nothing_unasked(self):
        self.load(table())
        self.assertIn("--replace", self.load(table(), again=True, code=5))
        self.load(table(), "--replace", again=True)
        self.load(table(";"), name="more", again=True)
        self.assertIn("holds CSV", self.load("a,b\n1,2\n", name="other", again=True, code=2))
        self.assertEqual(self.objects(), OBJECTS * 2)

    def test_bad_records_are_named_and_the_others_go_on(self):
        bad = 'a,b\n1,2\n3\n4,5,6\n"7"x,8\n9,10\n'
        self.assertRegex(self.load(bad, name="x.csv", code=1), r"(?s)x.csv:3: .*:4: .*:5: rejected")
        self.assertEqual(self.export("csv"), "a,b\n1,2\n9,10\n")
        self.assertIn("--bad-records 1", self.load(bad, "--bad-records", 1, name="x.csv", code=2))
        self.assertIn("line 3 is not closed", self.load('a,b\n1,2\n"3,4\n', name="x.csv", code=2))
        self.assertIn(":2: rejected: not valid JSON", self.load('{"a":1}\n{"a":\n{"a":3}', code=1))
        self.assertIn(":2: rejected: the record has more", self.load(f"a\n{'x' * 9**7 * 2}\nb",
                                                                     code=1))
        self.assertEqual(self.export("text"), "a\nb\n")

    def test_other_files_are_text_one_value_or_refused_by_name(self):
        for text in ("12:00:01,5 began\n\n12:00:02,7 ended\n", "[a] one\n[b] two\n"):
            self.assertIn("one record per line", self.load(text))
            self.assertEqual(self.export("text"), text)
        self.assertIn("no header", self.load("1,a\n2,b\n", name="x.csv"))
        self.assertIn("no header", self.load("AD\tAndorra\nDE\tGermany\nFR\tFrance\n"))
        self.assertRegex(self.load("a,n\nx ,1\nTotal,1\n"), "(?s):2: .*--trim.*:3: .*totals")
        self.assertIn("one value", self.load(bytes(range(256))))
        for data, name in ((b"PK\3\4\0", "xlsx"), (b"PAR1\x15\0", "Parquet")):
            self.assertIn(name, self.load(data, code=2))
            self.load(data, "--format", "value")
        self.load('{"key": "k", "value": "v"}\n')
        self.assertEqual(self.ctl("get", self.prefix + "k"), "v")

    def test_folders_and_standard_input(self):
        folder = self.cluster.home / "folder"
        for name in ("a/x", "b/x", ".git/x"):
            (folder / name).parent.mkdir(parents=True)
            (folder / name).write_text(name)
        self.ctl("import", folder, "-", "--prefix", "f/", "--format", "value", text="in")
        self.assertEqual(self.ctl("scan", "f/"), "f/a/x\ta/x\nf/b/x\tb/x\nf/stdin\tin\n")

    def test_an_export_is_safe_in_a_spreadsheet_or_exact(self):
        self.load(table("|"))
        self.assertEqual(self.export("csv", "--verbatim"), table())
        self.assertEqual(self.export("csv"), table().replace("=", "'="))
        self.assertEqual(self.cluster.json("scan", self.prefix + "file/", "--table"), OBJECTS)
