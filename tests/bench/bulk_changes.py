#!/usr/bin/python3 -B
"""Measures an atomic import and range deletes on one store, with tests/run.sh's build.

Parts: import (time beside DuckDB's, bytes written, memory), gets (their p99 beside an import),
delete. Exit code 1: a figure exceeds its limit.
"""
import argparse
import json
import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.request

TESTS = pathlib.Path(__file__).resolve().parents[1]
os.environ.setdefault("KVD_BIN", str(TESTS.parent / ".build/tests/bin"))
sys.path += [str(TESTS / "operations"), str(TESTS / "released")]
from stores import BIN, Cluster, run, until  # noqa: E402

PARTS = ("import", "gets", "delete")


def write_csv(path, rows):
    """About 30.5 bytes a row for ten million rows. The IDs are unique and not sorted as text."""
    draw = random.Random(1).getrandbits
    with open(path, "w") as out:
        out.write("id,shop,item,qty,price\n")
        out.writelines(f"{n},shop{draw(20) % 100},{draw(24) % 100_000},{1 + draw(10) % 20},"
                       f"{draw(20) % 1000}.{draw(10) % 100:02}\n" for n in range(rows))
    os.sync()


def timed(*words):
    """The wall seconds and the resource usage of a command."""
    began = time.monotonic()
    with tempfile.TemporaryFile("w+") as output:
        with subprocess.Popen([str(word) for word in words], stdout=output, stderr=output) as child:
            _, status, usage = os.wait4(child.pid, 0)
        seconds = time.monotonic() - began
        output.seek(0)
        assert status == 0, output.read()
    return seconds, usage


def report(name, value, limit):
    print(f"{name}: {value:.2f} (limit {limit}){'' if value <= limit else ' EXCEEDED'}", flush=True)
    return value <= limit


def store_usage(cluster):
    """The store's CPU seconds, bytes written and peak memory in MB."""
    proc = pathlib.Path(f"/proc/{cluster.processes[1].pid}")
    ticks = sum(map(int, (proc / "stat").read_text().split()[13:15]))
    written = re.search(r"^write_bytes: (\d+)", (proc / "io").read_text(), re.M)[1]
    peak = re.search(r"VmHWM:\s*(\d+)", (proc / "status").read_text())[1]
    return ticks / os.sysconf("SC_CLK_TCK"), int(written), int(peak) / 1000


def await_ingestion(cluster):
    def pending():
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{cluster.port(1) + 1}/metrics") as page:
            values = re.findall(r"^kvd_bulk_ingestions_pending (\S+)$", page.read().decode(), re.M)
        assert values, "the store has no metric kvd_bulk_ingestions_pending"
        return sum(map(float, values))
    until(lambda: pending() == 0, 3600)


def await_compactions(cluster):
    before, now = -1 << 20, store_usage(cluster)[1]
    while now - before >= 1 << 20:
        time.sleep(4)
        before, now = now, store_usage(cluster)[1]


def load(cluster, args, prefix):
    key = ["--key", args.key] if args.key else []
    return timed(*cluster.kvctl(), "import", cluster.home / "rows.csv", "--prefix", prefix, *key)


def measure_import(cluster, args):
    """Yields whether each figure is within its limit; returns the seconds of the import."""
    csv = cluster.home / "rows.csv"
    cpu_before, written_before, _ = store_usage(cluster)
    began = time.monotonic()
    seconds, usage = load(cluster, args, "rows/")
    cpu_committed = store_usage(cluster)[0]
    await_ingestion(cluster)
    print(f"import: {seconds:.1f} s, ingested after {time.monotonic() - began:.1f} s")
    await_compactions(cluster)
    cpu, written, peak = store_usage(cluster)
    print(f"CPU: kvctl {usage.ru_utime + usage.ru_stime:.1f} s, "
          f"kvd {cpu_committed - cpu_before:.1f} s until the commit and "
          f"{cpu - cpu_before:.1f} s in all")
    print(f"peak memory: kvctl {usage.ru_maxrss / 1000:.0f} MB, kvd {peak:.0f} MB")
    assert int(cluster.ctl("scan", "rows/", "--count")) == args.rows or args.key not in (None, "id")
    if "import" in args.parts:
        spilled, stored = usage.ru_oublock * 512, written - written_before
        print(f"written: kvctl {spilled / 1e6:.0f} MB, kvd {stored / 1e6:.0f} MB")
        yield report("bytes written / file", (spilled + stored) / csv.stat().st_size, 4)
        peer, usage = timed(args.duckdb, cluster.home / "rows.duckdb", "-c",
                            f"CREATE TABLE t AS SELECT * FROM read_csv('{csv}')")
        print(f"DuckDB: {peer:.1f} s, CPU {usage.ru_utime + usage.ru_stime:.1f} s")
        yield report("import / DuckDB", seconds / peer, 1.8)
    return seconds


def measure_gets(cluster, args, seconds):
    bench = [BIN.parent / "tests/bench/kvbench", "--target", "kvd-pipeline", "--keys", 20_000,
             "--connect", cluster.address(), "--json"]
    run(*bench, "--workload", "load", "--in-flight", 256)
    gets = [*bench, "--workload", "get", "--rate", 2000, "--in-flight", 256, "--warmup", 1,
            "--seconds", max(seconds, 1)]
    alone = json.loads(run(*gets))["latency"]["p99_ms"]
    reader = cluster.spawn(*gets, stdout=subprocess.PIPE, text=True)
    time.sleep(1)  # kvbench's warm-up, which is not measured
    load(cluster, args, "again/")
    beside = json.loads(reader.communicate()[0])["latency"]["p99_ms"]
    await_ingestion(cluster)
    print(f"p99 of 2,000 gets a second: {alone:.2f} ms alone, {beside:.2f} ms beside an import")
    yield report("p99 beside an import / alone", beside / alone, 3)


def measure_delete(cluster):
    delete = ("delete", "--prefix", "rows/", "--no-count")
    for name, words in (("delete", delete), ("delete again", delete),
                        ("scan --count", ("scan", "rows/", "--count"))):
        yield report(f"{name}, s", timed(*cluster.kvctl(), *words)[0], 1)
    assert int(cluster.ctl("scan", "rows/", "--count")) == 0


def measure(cluster, args):
    write_csv(cluster.home / "rows.csv", args.rows)
    print(f"{args.rows} rows, {(cluster.home / 'rows.csv').stat().st_size / 1e6:.0f} MB")
    seconds = yield from measure_import(cluster, args)
    if "gets" in args.parts:
        yield from measure_gets(cluster, args, seconds)
    if "delete" in args.parts:
        yield from measure_delete(cluster)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--parts", nargs="+", choices=PARTS, default=PARTS)
    parser.add_argument("--rows", type=int, default=10_000_000)
    parser.add_argument("--key", help="key columns, such as id (default: line numbers)")
    parser.add_argument("--duckdb", default="duckdb", help="DuckDB's command-line program")
    args = parser.parse_args()
    if "import" in args.parts and not shutil.which(args.duckdb):
        parser.error(f"--duckdb {args.duckdb}: not found")
    with Cluster(1, "--cores", 2) as cluster:
        return 0 if all(list(measure(cluster, args))) else 1


if __name__ == "__main__":
    sys.exit(main())
