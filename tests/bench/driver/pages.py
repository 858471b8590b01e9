"""The recorded results in results/, and the parts of the manual that are written from them.

A page holds the table of a benchmark between `<!-- benchmark NAME -->` and `<!-- end -->`.
"""
import datetime
import json
import pathlib
import re
import subprocess
from collections.abc import Sequence
from typing import Any

from driver import SOURCE, chart, usage

# command, date, commit, machine, remarks, columns and rows. If the figures are from a script that
# only exists at that commit, `measured_with` has its command, and `command` is the equivalent.
Record = dict[str, Any]

RESULTS = SOURCE / "tests/bench/results"
BLOCK = re.compile(r"(<!-- benchmark (\S+) -->\n).*?(<!-- end -->)", re.S)
HEADLINE_COLUMNS = ("Workload", "kvd", "Compared with")
# The label of each headline, with its benchmark, the first cells of its row, the columns of kvd
# and of the peer, and the unit.
RATES = ("kvd", "etcd", "per second")
APPLICATION = ("kvd, per s", "PostgreSQL, per s", "per second")
TIMES = ("kvd, s", "DuckDB, s", "s")
HEADLINES = {
    "Puts through the C++ client, 256 in flight":
        ("etcd", ["SDK puts per s, 256 in flight"], *RATES),
    "Linearizable gets through the C++ client": ("etcd", ["SDK gets per s"], *RATES),
    "Puts as single gRPC calls, 64 in flight": ("etcd", ["Unary puts per s"], *RATES),
    "Gets through etcd's API, 64 in flight":
        ("etcd-api", ["Range of one key"], "kvd, per s", "etcd, per s", "per second"),
    "Pause of writes when the leader is killed":
        ("etcd", ["Write pause after SIGKILL of the leader, ms"], "kvd", "etcd", "ms"),
    "Transfers between two accounts, 32 clients":
        ("postgres", ["Read two accounts and write both", "32"], *APPLICATION),
    "Queue items pushed, taken and completed, 32 clients":
        ("postgres", ["Push, take, done", "32"], *APPLICATION),
    "Records found by a unique index, one client":
        ("postgres", ["Find a record by its unique index", "1"], *APPLICATION),
    "SQL sum by a million groups over 10 million rows":
        ("sql", ["Sum by customer, with all rows of the result"], *TIMES),
    "Word count of 200 MB of text": ("jobs", ["`word-count`"], *TIMES),
}


def table(columns: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    lines = ["|" + "".join(f" {cell} |" if cell else " |" for cell in row)
             for row in (columns, *rows)]
    return "\n".join([lines[0], "|---" * len(columns) + "|", *lines[1:]]) + "\n"


def processor() -> str:
    """Virtual machines report one name for processors of several generations."""
    fields = dict(re.findall(r"^(.+?)\s*: (.*)", pathlib.Path("/proc/cpuinfo").read_text(), re.M))
    if not {"model name", "cpu family", "model"} <= fields.keys():
        return "unknown processor"
    return f"{fields['model name']} (family {fields['cpu family']}, model {fields['model']})"


def provenance() -> Record:
    """The date, the commit and the machine of a run that begins now."""
    def git(*words: str) -> str:
        return subprocess.check_output(["git", "-C", SOURCE, *words], text=True).strip()
    changed = git("status", "--porcelain", "--untracked-files=no", "--",
                  ".", ":!docs", ":!README.md", ":!tests/bench/results")
    return {"date": datetime.date.today().isoformat(),
            "commit": git("rev-parse", "--short=8", "HEAD") + ("-dirty" if changed else ""),
            "machine": f"{processor()}, {usage.CORES} cores"}


def load() -> dict[str, Record]:
    return {name: record for file in sorted(RESULTS.glob("*.json"))
            for name, record in json.loads(file.read_text()).items()}


def save(topic: str, name: str, record: Record) -> None:
    file = RESULTS / f"{topic}.json"
    records = (json.loads(file.read_text()) if file.exists() else {}) | {name: record}
    text = json.dumps(records, indent=2, ensure_ascii=False)
    # Each row stays on one line.
    text = re.sub(r'\[\n\s+(".*"(?:,\n\s+".*")*)\n\s+\]',
                  lambda row: "[" + re.sub(r"\n\s+", " ", row[1]) + "]", text)
    file.write_text(text + "\n")


def block(record: Record) -> str:
    lines = [*record["remarks"], f"`{record['command']}`:",
             f"{record['date']}, commit {record['commit']}, {record['machine']}."]
    return "\n" + table(record["columns"], record["rows"]) + "\n" + "\n".join(lines) + "\n\n"


def headlines(records: dict[str, Record]) -> str:
    rows = []
    for label, (name, row, ours, theirs, unit) in HEADLINES.items():
        record = records[name]
        found = next(one for one in record["rows"] if one[:len(row)] == row)
        cells = dict(zip(record["columns"], found))
        peer = theirs.partition(",")[0]
        version = re.findall(rf"{peer} v?(\d+\.\d+)", " ".join(record["remarks"]))[0]
        rows.append([label, f"{cells[ours]} {unit}", f"{peer} {version}: {cells[theirs]} {unit}"])
    return table(HEADLINE_COLUMNS, rows)


def etcd_chart(record: Record) -> str:
    """How many times better kvd is. Rates are better when higher, all else when lower."""
    factors = {label: float(ratio) ** (1 if " per s" in label else -1)
               for label, *_, ratio in record["rows"] if ratio}
    return chart.draw("kvd's advantage over etcd 3.5 (logarithmic scale)", factors)


def page_files() -> list[pathlib.Path]:
    return [SOURCE / "README.md", SOURCE / "docs/performance.md",
            *sorted(SOURCE.glob("docs/performance/*.md"))]


def published() -> list[str]:
    """The benchmarks that have a table in the manual."""
    return [found[2] for file in page_files() for found in BLOCK.finditer(file.read_text())]


def render(records: dict[str, Record]) -> dict[pathlib.Path, str]:
    """The text that each file must have."""
    headline_table = re.compile(re.escape(table(HEADLINE_COLUMNS, [])) + r"(\|.*\n)*")
    texts = {SOURCE / "docs/etcd-comparison.svg": etcd_chart(records["etcd"])}
    for file in page_files():
        text = BLOCK.sub(lambda old: old[1] + block(records[old[2]]) + old[3], file.read_text())
        texts[file] = headline_table.sub(lambda _: headlines(records), text)
    return texts


def write() -> None:
    for file, text in render(load()).items():
        file.write_text(text)
