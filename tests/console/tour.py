#!/usr/bin/python3 -B
"""Opens each page of the console on three stores of tests/run.sh's build.

    tests/console/tour.py screenshots DIRECTORY    under a load; key-space-dark.png is the README's
    tests/console/tour.py cost                     the CPU time that an open page costs its store
"""
import argparse
import math
import os
import pathlib
import random
import sys
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
os.environ.setdefault("KVD_BIN", str(ROOT / ".build/tests/bin"))
sys.path += [str(ROOT / path) for path in ("client/python", "tests/operations", "tests/released")]
import kvd  # noqa: E402
from browser import Browser  # noqa: E402
from http_api import Api  # noqa: E402
from stores import Cluster  # noqa: E402

VIEWS = {"overview": ("overview", {}), "cluster": ("cluster", {}), "key-space": ("key-space", {}),
         "table": ("keys", {"prefix": "sales/"}), "key": ("keys", {"key": "config/checkout"}),
         "jobs": ("jobs", {}), "job": ("jobs", {"id": 1}), "access": ("access", {}),
         "sql": ("sql", {}), "clients": ("clients", {}), "queues": ("queues", {}),
         "collections": ("collections", {})}


def prepare(cluster, db):
    chance, table = random.Random(1), cluster.home / "2026.csv"
    table.write_text("shop,product,amount\n" + "".join(
        f"{chance.choice(['Lisbon', 'Nairobi', 'Osaka'])},{chance.choice(['mug', 'lamp'])},"
        f"{chance.uniform(1, 90):.2f}\n" for _ in range(300_000)))
    cluster.ctl("import", table, "--prefix", "sales/")
    for store, zone in enumerate("abc", 1):
        cluster.ctl("store", "label", store, f"zone={zone}")
    for key in ("orders/", "stock/"):
        cluster.ctl("shard", "split", key)
    for limit in (20, 50, 80):
        db.put("config/checkout", f'{{"currency":"EUR","limit":{limit},"methods":["card"]}}')
    db.jobs.run("query", input="sales/", params={"select": "shop, sum(amount)"},
                split_bytes=1 << 20)
    db.jobs.run("word-count", input="config/", output="words/", continuous=True)
    db.lock("locks/report", owner="worker-3", ttl=60).acquire()
    db.queue("mail").push("welcome")
    db.collection("customers").create_index("email", "email", unique=True)


def apply_load(db, seconds):
    """A moving range, a wave, and a key that becomes hot."""
    chance, began = random.Random(1), time.monotonic()
    while (part := (time.monotonic() - began) / seconds) < 1:
        keys = [f"orders/{int(chance.gauss(1000 + 8000 * part, 700)) % 10_000:04}"
                for _ in range(12)]
        keys += [f"users/{int(chance.triangular(0, 9999)):04}"
                 for _ in range(int(14 + 10 * math.sin(12 * part)))]
        keys += [f"stock/{chance.choice(['bowl', 'desk', 'lamp', 'vase'])}"] * 3
        db.get_many(keys + ["stock/mug"] * (10 if part > 0.6 else 1))
        db.put(keys[0], "paid")
        time.sleep(0.03)


def take_screenshots(browser, directory):
    directory.mkdir(parents=True, exist_ok=True)
    for theme in ("light", "dark"):
        browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {
            "features": [{"name": "prefers-color-scheme", "value": theme}]})
        for name, (page, params) in VIEWS.items():
            browser.visit(page, **params)
            browser.wait(lambda: browser.texts("h1") and not browser.texts("[aria-busy]"))
            browser.save_screenshot(str(directory / f"{name}-{theme}.png"))


def core_share(pid, seconds):
    def used():
        return sum(int(file.read_text().split()[0])
                   for file in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")) / 1e9
    before = used()
    time.sleep(seconds)
    return (used() - before) / seconds


def print_costs(browser, pid):
    time.sleep(40)  # compactions and moves follow the import
    for name, (page, params) in VIEWS.items():
        browser.visit(page, **params)
        print(f"{name}: {core_share(pid, 10):.2%}")
    browser.get("about:blank")
    print(f"closed: {core_share(pid, 10):.2%} of a core")


def main():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("task", choices=["screenshots", "cost"])
    parser.add_argument("directory", type=pathlib.Path, nargs="?", default=ROOT / ".build/tour")
    parser.add_argument("--seconds", type=float, default=600, help="of the load")
    options = parser.parse_args()
    with Cluster(3, "--cores", 4) as cluster, Browser() as browser, \
            kvd.connect(cluster.address(), timeout=60) as db:
        browser.url = Api(cluster).url
        prepare(cluster, db)
        if options.task == "cost":
            return print_costs(browser, cluster.processes[1].pid)
        apply_load(db, options.seconds)
        take_screenshots(browser, options.directory)


if __name__ == "__main__":
    main()
