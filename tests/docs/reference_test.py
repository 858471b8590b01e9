"""The pages in docs/reference agree with the programs. KVD_REWRITE=1 generates them again.

The text above MARKER is written by hand, and is kept.
"""
import contextlib
import os
import pathlib
import re
import tempfile
import unittest

import api_limits
import reference_pages
from help_text import Help
from stores import BIN, SOURCE, Cluster, run, until

MARKER = "<!-- Generated from here on: KVD_REWRITE=1 tests/run.sh -R ^reference_test -->\n"


def path_of(page):
    return SOURCE / f"docs/reference/{page}.md"


def generated_part(page):
    return path_of(page).read_text().split(MARKER)[1]


class Reference(unittest.TestCase):
    maxDiff = None

    def check(self, page, text):
        if "KVD_REWRITE" in os.environ:
            path_of(page).write_text(path_of(page).read_text().split(MARKER)[0] + MARKER + text)
        self.assertEqual(text, generated_part(page), "run reference_test with KVD_REWRITE=1")

    def test_kvd(self):
        self.check("kvd", reference_pages.kvd())

    def test_kvctl(self):
        self.check("kvctl", reference_pages.kvctl())

    def test_errors(self):
        self.check("errors", reference_pages.errors())

    def test_limits(self):
        self.check("limits", reference_pages.limits())
        self.assertEqual(api_limits.unlisted(), set(), "add these to api_limits.py")

    def test_settings_and_metrics(self):
        target = "file://" + self.enterContext(tempfile.TemporaryDirectory())
        cluster = self.enterContext(Cluster(3, "--audit-log", "{store}.audit",
                                            "--backup-target", target, tls=True))
        cluster.stop(3)
        cluster.start(3, "--etcd-listen", cluster.address("etcd"))
        cluster.ctl("put", "k", "v")
        cluster.ctl("queue", "push", "q", "v")
        cluster.ctl("quota", "set", "k", "1GiB")
        cluster.ctl("backup", "create", target)
        self.check("settings", reference_pages.settings(cluster))
        # Some metrics appear only after a leader has collected them.
        until(lambda: "kvd_queue_" in reference_pages.metrics(cluster))
        with contextlib.suppress(AssertionError):
            until(lambda: reference_pages.metrics(cluster) == generated_part("metrics"), 20)
        self.check("metrics", reference_pages.metrics(cluster))

    def test_help_parser_finds_every_command_and_option(self):
        """The table for shell completion is a second source of their names."""
        script = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory())) / "script"
        script.write_text("@KVCTL_WORDS@")
        lines = (line.split("|") for line in run(BIN / "kvctl", "completion", script).splitlines())
        expected = {tuple(command.split()): set(re.findall(r"--[\w-]+", words)) - {"--help"}
                    for command, words in lines if "--" not in command}
        commands = reference_pages.kvctl_commands()
        found = {words: {name for one in command.options for name in one.name.split(", ")
                         if name.startswith("--")}
                 for words, command in commands.items()}
        for words, command in commands.items():
            found.update(((*words, alias), found[(*words, name)])
                         for name, aliases in command.aliases.items() for alias in aliases)
        self.assertNotIn("Subcommands", commands[()].topics, "give each command a topic")
        self.assertEqual(found, expected)

    def test_constraints_are_not_taken_for_the_meaning(self):
        flags = {one.name: one for one in Help(run(BIN / "kvd", "--help")).options}
        flag = flags["--encryption-key-file"]
        self.assertRegex(flag.meaning, "^Encrypt")
        self.assertEqual(flag.notes, ["Cannot be combined with `--encryption-key-command`."])

    def test_examples_are_not_taken_for_arguments(self):
        txn = Help(run(BIN / "kvctl", "txn", "--help"))
        self.assertEqual([one.name for one in txn.options], ["script"])
        self.assertRegex(txn.footer, "^One statement per line")

    def test_a_value_with_an_equals_sign_has_no_default(self):
        options = {one.name: one for one in Help(run(BIN / "kvctl", "import", "--help")).options}
        self.assertEqual((options["--type"].value, options["--type"].default),
                         ("COLUMN=TYPE ...", ""))
        self.assertEqual(options["--window"].default, "4096")
