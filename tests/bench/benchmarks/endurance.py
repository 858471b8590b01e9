"""Loads three stores, then restarts, repairs and grows the cluster under load."""
import contextlib
import os
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator

from benchmarks.measured_cluster import MeasuredCluster
from driver import BIN
from driver.benchmark import Rows, benchmark, figure, note
from driver.systems import Limit
from driver.turns import Result
from driver.usage import MIB

Figures = dict[str, float]

VALUE_BYTES = 1024
READS = 0.2
STEPS = ("steady", "absence", "restart", "disk-idle", "disk-half", "disk-full", "join", "drain")
LABELS = {"load": "Initial load", "steady-half": "Undisturbed", "absence": "A store is down",
          "restart": "Rolling restart", "disk-half": "Replaced disk",
          "disk-idle": "Replaced disk, idle", "disk-full": "Replaced disk, full load",
          "join": "A fourth store joins", "drain": "Drain"}
RESULTS = {"catch_up_s": "catches up in {} s", "seconds": "takes {} s", "copy_mib_s": "{} MiB/s",
           "copied_per_byte": "{} copies of each byte"}
COLUMNS = ("Step", "Result", "Worst 10 s, over the offered rate", "p99, over the undisturbed one")


class Endurance:
    def __init__(self, cluster: MeasuredCluster, half_rate: float, absence: float, timeout: float,
                 verbose: bool) -> None:
        self.cluster, self.rate = cluster, half_rate
        self.absence, self.timeout, self.verbose = absence, timeout, verbose
        self.failures: list[str] = []
        self.steps: dict[str, Figures] = {}
        self.load: str | None = None
        self.logged_stalls: set[str] = set()

    def wait(self, condition: Callable[[], bool], stable_s: float = 0) -> float:
        """The seconds until the condition began to hold for `stable_s`."""
        begin, since = time.monotonic(), None
        while (now := time.monotonic()) < begin + self.timeout:
            since = (since or now) if condition() else None
            if since and now - since >= stable_s:
                return since - begin
            time.sleep(0.5)
        self.failures.append(f"a step did not finish within {self.timeout} s")
        return float("inf")

    def settled(self) -> bool:
        return not self.cluster.operations() and self.cluster.caught_up()

    @contextlib.contextmanager
    def measure(self, name: str, load: str = "half") -> Iterator[Figures]:
        """Records and prints the figures of the block, which may add its own."""
        loads: dict[str, Figures] = {
            "idle": {"in_flight": 0}, "puts": {"in_flight": 256},
            "gets": {"in_flight": 256, "reads": 1, "read_slots": 1000},
            "half": {"in_flight": 4096, "reads": READS, "rate": self.rate},
            "full": {"in_flight": 64, "reads": READS}}
        self.cluster.command(**loads[load])
        if self.load not in (None, load):
            time.sleep(self.absence / 20)  # the step begins under an established load
        self.load = load
        self.judge(self.cluster.command(report=True))
        figures: Figures = {}
        before = self.cluster.counters()
        yield figures
        report, used = self.cluster.command(report=True), self.cluster.used_since(before)
        self.judge(report)
        if report["requests"]:
            figures.update(rate=report["requests"] / report["seconds"], p99_ms=report["p99_ms"],
                           cpu_us=used["cpu"] * 1e6 / report["requests"], failed=report["failed"])
        if load == "half" and len(counts := report["per_second"]) >= 10:
            worst = min(sum(counts[i:i + 10]) for i in range(len(counts) - 9))
            figures["worst_10s"] = worst / 10 / self.rate
        figures.update(elections=used["elections"] - used["transfers"],
                       stalls=used["code_stalls"] + used["disk_stalls"],
                       transfers=used["transfers"], snapshots=used["snapshots"],
                       snapshot_mib=used["snapshot_bytes"] // MIB,
                       moved_mib=used["moved_bytes"] // MIB, written_mib=used["written"] // MIB,
                       memory_mib=self.cluster.resident_bytes() // MIB)
        self.steps[name] = figures
        note(name, *(f"{key}={round(value, 2)}" for key, value in figures.items()))
        if self.verbose:
            note("longest ms in each second:", *report["longest_ms"])
        for n in self.cluster.running():
            for line in self.cluster.log(n).splitlines():
                if " stall " in line and line not in self.logged_stalls:
                    self.logged_stalls.add(line)
                    note(f"store {n}:", line)

    def judge(self, report: Result) -> None:
        if report["wrong"] or report["error"]:
            self.failures.append(f"{report['wrong']} wrong values; {report['error']}")
            note("FAILED:", self.failures[-1])

    def fill(self) -> None:
        self.wait(self.settled, 2)  # the first election of a new group does not count
        with self.measure("load", "puts") as figures:
            tenths, begin = 1, time.monotonic()
            while (writes := self.cluster.command()["writes"]) < self.cluster.keys:
                time.sleep(0.2)
                if writes >= tenths * self.cluster.keys / 10:
                    note(f"{tenths}0 % in {time.monotonic() - begin:.0f} s")
                    tenths += 1
            writes = self.cluster.command(in_flight=0)["writes"]
        self.rate = self.rate or figures["rate"] / 2
        self.cluster.written_when_quiet()
        used = self.cluster.counters()
        figures["written"] = used["written"] / 3 / (writes * VALUE_BYTES)
        figures["cpu_us"] = used["cpu"] * 1e6 / writes
        note(f"with later compactions: written={figures['written']:.2f}",
             f"cpu_us={figures['cpu_us']:.1f}")

    def step_steady(self, load: str = "half") -> None:
        with self.measure(f"steady-{load}", load):
            time.sleep(self.absence / 2)

    def step_absence(self, load: str = "half") -> None:
        with self.measure("absence", load) as figures:
            self.cluster.kill(3)
            time.sleep(self.absence)
            begin = time.monotonic()
            self.cluster.start(3)
            figures["catch_up_s"] = time.monotonic() - begin + self.wait(self.cluster.caught_up, 3)

    def step_restart(self, load: str = "half") -> None:
        with self.measure("restart", load) as figures:
            figures["catch_up_s"] = 0
            for n in self.cluster.running():
                self.cluster.stop(n)
                time.sleep(self.absence / 12)
                self.cluster.start(n)
                figures["catch_up_s"] += self.wait(self.cluster.caught_up, 2)

    def step_disk(self, load: str = "half") -> None:
        # Removing gigabytes would delay the syncs of the other stores, which share the disk.
        lost = self.cluster.home / "lost"
        with self.measure(f"disk-{load}", load) as figures:
            stored = int(self.cluster.status(3)["data_bytes"])
            self.cluster.kill(3)
            (self.cluster.home / "3").rename(lost)
            before = self.cluster.counters()
            self.cluster.start(3)
            figures["seconds"] = self.wait(self.cluster.caught_up, 2)
            copied = self.cluster.used_since(before)["snapshot_bytes"] or stored
            figures["copy_mib_s"] = min(copied, stored) / MIB / figures["seconds"]
        self.load = "idle"
        self.cluster.command(in_flight=0)
        shutil.rmtree(lost)
        os.sync()

    def step_join(self, load: str = "half") -> None:
        with self.measure("join", load) as figures:
            before = self.cluster.counters()
            self.cluster.start(4)
            figures["seconds"] = self.wait(self.settled, max(self.absence / 3, 5))
            used = self.cluster.used_since(before)
            # A moved shard is copied to each of three replicas.
            copied = used["snapshot_bytes"] + 3 * used["moved_bytes"]
            figures["copied_per_byte"] = copied / max(int(self.cluster.status(4)["data_bytes"]), 1)

    def step_move(self, load: str = "half") -> None:
        """Moves six shards to other groups, limited only by the budget for background work."""
        self.cluster.ctl("setting", "set", "auto-balance", 0)
        self.cluster.ctl("setting", "set", "migration-rate-mb", 10_000)
        self.wait(self.settled)
        shards = self.cluster.json("shard", "list")[0]["shards"][:6]
        with self.measure(f"move-{load}", load) as figures:
            before, begin = self.cluster.counters(), time.monotonic()
            for shard in shards:
                target = 3 if int(shard["group_id"]) == 2 else 2
                self.cluster.ctl("shard", "move", shard["shard_id"], target)
            moved = self.cluster.used_since(before)["moved_bytes"]
            figures["copy_mib_s"] = moved / MIB / (time.monotonic() - begin)
            if load == "idle":
                self.cluster.written_when_quiet()
        self.cluster.ctl("setting", "set", "auto-balance", 1)

    def step_drain(self, load: str = "half") -> None:
        with self.measure("drain", load) as figures:
            begin = time.monotonic()
            self.cluster.spawn(*self.cluster.kvctl(), "store", "drain", 2,
                               stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
            self.wait(lambda: not self.cluster.status(2).get("groups"))
            figures["seconds"] = time.monotonic() - begin

    def run(self, steps: tuple[str, ...]) -> None:
        self.fill()
        for step in filter(None, steps):
            name, *load = step.split("-")
            getattr(self, f"step_{name}")(*load)
        checked = self.cluster.command(check=True)
        self.judge(checked)
        self.judge(self.cluster.command(report=True))
        note(f"check keys={checked['keys']} wrong={checked['wrong']}")
        assert not self.failures, self.failures

    def rows(self) -> Rows:
        steady = self.steps.get("steady-half", {}).get("p99_ms")
        for name, of in self.steps.items():
            texts = RESULTS | {
                "load": {"rate": "{} puts/s", "cpu_us": "{} µs of CPU each",
                         "written": "{} bytes written for each byte on a replica"},
                "steady-half": {"p99_ms": "p99 {} ms"}}.get(name, {})
            yield [LABELS.get(name, name),
                   "; ".join(text.format(figure(of[key])) for key, text in texts.items()
                             if key in of),
                   of.get("worst_10s"),
                   of["p99_ms"] / steady if steady and "worst_10s" in of else None]
        elections = sum(of["elections"] for of in self.steps.values())
        stalls = sum(of["stalls"] for of in self.steps.values())
        yield (f"Half load is {self.rate:,.0f} requests a second. No request failed. "
               f"There were {elections:.0f} elections, including those after kills, "
               f"and {stalls:.0f} stalls of 250 ms or more by code or disk.")


@benchmark(*COLUMNS, minutes=20,
           smoke={"gb": 0.03, "half_rate": 300, "absence": 2, "timeout": 120,
                  "steps": ("absence", "disk", "join", "drain")})
def endurance(gb: float = 2.0, memory_gb: float = 0.0, half_rate: float = 0.0,
              absence: float = 60.0, timeout: float = 600.0, steps: tuple[str, ...] = STEPS,
              programs: str = "", cores: int = 4, verbose: bool = False) -> Rows:
    """Fails if a step does not finish, a request fails or an acknowledged write is lost.
    `memory_gb` limits each store. `half_rate` defaults to half of the initial load's rate.
    `absence` is the seconds that a store is down. `programs` is the directory of another kvd.
    A step may end in -idle, -half, -full, -puts or -gets."""
    with MeasuredCluster(int(gb * 1e9 / VALUE_BYTES), cores=cores,
                         programs=programs or BIN,
                         limit=Limit("memory", memory_gb * 1e9) if memory_gb else None) as cluster:
        run = Endurance(cluster, half_rate, absence, timeout, verbose)
        run.run(steps)
    yield from run.rows()


@benchmark(*COLUMNS, minutes=75, smoke={"gb": 0.01, "half_rate": 300, "absence": 2})
def endurance_large(gb: float = 8.0, memory_gb: float = 2.0, half_rate: float = 1800.0,
                    absence: float = 60.0, verbose: bool = False) -> Rows:
    """As `endurance`, with four times as much data as memory. Requires root."""
    yield from endurance(gb, memory_gb, half_rate, absence, timeout=3600.0, verbose=verbose)
