"""Three nodes of kvd or etcd on loopback, with default settings, and the load generators."""
import json
import os
import pathlib
import re
import subprocess
import sys
import urllib.request

TESTS = pathlib.Path(__file__).resolve().parents[2]
os.environ.setdefault("KVD_BIN", str(TESTS.parent / ".build/tests/bin"))
sys.path += [str(TESTS / "operations"), str(TESTS / "released")]
from stores import BIN, Cluster, until  # noqa: E402


def page(port, path):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}/{path}", timeout=5) as response:
            return response.read().decode()
    except OSError:
        return ""


class System(Cluster):
    def start_tool(self, tool, *words, nodes=None):
        nodes = nodes or list(self.processes)
        return self.spawn(BIN.parent / "tests/bench" / tool, *words,
                          "--connect", ",".join(map(self.address, nodes)),
                          "--pids", ",".join(str(self.processes[n].pid) for n in nodes),
                          stdout=subprocess.PIPE)

    def tool(self, *words):
        return result_of(self.start_tool(*words))

    def start_load(self, workload, in_flight, seconds, *words, sdk=False, nodes=None):
        """etcd's client library makes unary calls, so `sdk` changes nothing for etcd."""
        unary = [self.target, "--to-all", "--connections", len(nodes or self.processes)]
        target = ["kvd-pipeline"] if sdk and self.target == "kvd" else unary
        duration = ["--seconds", seconds] if seconds else []
        return self.start_tool("kvbench", "--json", "--target", *target, "--workload", workload,
                               "--in-flight", in_flight, *duration, *words, nodes=nodes)

    def load(self, *words, **options):
        result = result_of(self.start_load(*words, **options))
        assert result["errors"] == 0, result
        return result

    def memory_mib(self):
        texts = (pathlib.Path(f"/proc/{p.pid}/status").read_text() for p in self.processes.values())
        return sum(int(re.search(r"VmRSS:\s+(\d+)", text)[1]) for text in texts) / 1024


def result_of(process):
    return json.loads(process.communicate()[0].splitlines()[-1])


class Kvd(System):
    target = "kvd"

    def __init__(self, programs=BIN, *flags, size=3):
        super().__init__(size, *(flags or ["--cores", os.cpu_count()]))
        self.programs = pathlib.Path(programs).resolve()

    def kvd(self, n):
        return [self.programs / "kvd", *super().kvd(n)[1:]]

    def healthy(self):
        """Also waits for a restarted store to catch up: until then, its group needs all others."""
        metrics = "".join(page(self.port(n) + 1, "metrics") for n in self.processes)
        lags = re.findall(r"kvd_replica_lag_entries{.*} (\S+)", metrics)
        return (all(page(self.port(n) + 1, "healthz") for n in self.processes)
                and all(float(lag) < 1000 for lag in lags))

    def leader(self):
        """The store that leads the group of the first shard."""
        return until(lambda: next((n for n in self.processes if 'kvd_raft_is_leader{group="2"} 1'
                                   in page(self.port(n) + 1, "metrics")), None))


class Etcd(System):
    target = "etcd"

    def __init__(self, program):
        super().__init__(3)
        self.program = program

    def start(self, n):
        peers = {m: f"http://127.0.0.1:{self.port(m) + 1}" for m in (1, 2, 3)}
        url = f"http://{self.address(n)}"
        with open(self.home / f"{n}.log", "w") as log:
            self.processes[n] = self.spawn(
                self.program, "--name", n, "--data-dir", self.home / str(n), "--log-level", "error",
                "--listen-client-urls", url, "--advertise-client-urls", url,
                "--listen-peer-urls", peers[n], "--initial-advertise-peer-urls", peers[n],
                "--initial-cluster", ",".join(f"{m}={peer}" for m, peer in peers.items()),
                stdout=log, stderr=log)

    def stop(self, n):
        self.processes[n].terminate()
        self.processes[n].wait(60)

    def healthy(self):
        return all("true" in page(self.port(n), "health") for n in self.processes)

    def settle(self):
        until(self.healthy)

    def leader(self):
        return until(lambda: next((n for n in self.processes if "\netcd_server_is_leader 1"
                                   in page(self.port(n), "metrics")), None))
