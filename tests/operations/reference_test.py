"""deploy/reference.md says what the programs do. KVD_REWRITE=1 writes it anew."""
import os
import re
import unittest

from stores import BIN, SOURCE, Cluster, run, until

REFERENCE = SOURCE / "deploy/reference.md"


def table(title, head, rows):
    lines = [head, ["---"] * len(head), *([f"`{row[0]}`", *row[1:]] for row in rows)]
    return f"\n## {title}\n\n" + "".join(f"| {' | '.join(map(str, line))} |\n" for line in lines)


def settings(title, told):
    return table(title, ["name", "default", "range", "meaning"], (
        [one["name"], one.get("initial", 0), f"{one.get('min', 0)} to {one['max']}", one["meaning"]]
        for one in told[0]["settings"]))


def metrics(cluster):
    own = cluster.store_tls
    pages = run("curl", "-s", "--noproxy", "*", "--cacert", own / "ca.crt", "--cert",
                own / "tls.crt", "--key", own / "tls.key",
                *(f"https://127.0.0.1:{port + 1}/metrics" for port in cluster.ports.values()))
    found = set(re.findall(r"^# HELP (\S+) (.*)\n# TYPE \S+ (\S+)", pages, re.MULTILINE))
    return table("Metrics", ["name", "meaning", "type"], sorted(found))


def errors():
    """From the comments of ErrorDetail, whose codes vocabulary_test compares with the stores'."""
    proto = (SOURCE / "proto/kvd/v1/common.proto").read_text()
    detail = re.search(r"// Errors without a detail:.*?\n}", proto, re.DOTALL)[0]
    unwrapped = re.sub(r"\n *// (?![A-Z_, ]+: )", " ", detail)
    rows = re.findall(r"// ([A-Z_, ]+): (.*)(?:\n +(\w+) )?", unwrapped)
    return table("Errors of gRPC calls", ["code", "detail", "meaning"],
                 sorted((code, name or "none", text) for code, text, name in rows))


def reference(cluster):
    flags = re.findall(r"^  (--.*?)(?: {2,}|\n +| (?=[A-Z][a-z]))(\S.*)",
                       run(BIN / "kvd", "--help"), re.MULTILINE)
    text = ("# Reference\n\nMade from the programs by `KVD_REWRITE=1 tests/run.sh -R "
            "^reference_test`.\n")
    text += table("Flags of kvd", ["flag, type, default", "meaning"], flags)
    for program in ("kvd", "kvctl"):
        codes = " ".join(run(BIN / program, "--help").split("Exit codes:")[1].split())
        text += table(f"Exit codes of {program}", ["code", "meaning"],
                      (code.split(" ", 1) for code in codes.rstrip(".").split("; ")))
    text += errors()
    text += settings("Settings: kvctl setting set", cluster.json("setting", "list"))
    text += settings("Settings: kvctl job setting set", cluster.json("job", "setting", "list"))
    return text + metrics(cluster)


class Reference(unittest.TestCase):
    maxDiff = None

    def test_it_is_current(self):
        cluster = self.enterContext(Cluster(3, "--audit-log", "{store}.audit", tls=True))
        cluster.ctl("put", "k", "v")
        if "KVD_REWRITE" in os.environ:
            REFERENCE.write_text(reference(cluster))
        try:
            # Some metrics are told only by leaders.
            until(lambda: reference(cluster) == REFERENCE.read_text(), 20)
        except AssertionError:
            self.assertEqual(reference(cluster), REFERENCE.read_text())
