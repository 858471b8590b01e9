"""The Helm chart, under Kubernetes' API server, controllers and scheduler, and a stand-in for the
kubelets. Needs root, and helm and kubectl on the PATH."""
import itertools
import threading
import unittest

import cluster
import kubelet
from kubernetes_test import Kubernetes
from stores import BIN, SOURCE, run, until

CHART, NODES = SOURCE / "deploy/helm", ["node-1", "node-2", "node-3"]
RELEASE = "5477642"
SECONDS = 300


class Writer(threading.Thread):
    """Each write must succeed. It goes to both ends of the key space, and so to several groups."""

    def __init__(self, ctl):
        super().__init__(daemon=True)
        self.ctl, self.keys, self.errors, self.done = ctl, [], [], threading.Event()
        self.start()

    def run(self):
        for n in itertools.takewhile(lambda _: not self.done.wait(0.2), itertools.count()):
            key = f"{'bhnt'[n % 4]}/{n:06}"
            output = self.ctl("put", key, key, code=None)
            self.keys.append(key) if output.startswith("OK") else self.errors.append(output)

    def finish(self):
        self.done.set()
        self.join()


class Deployment(unittest.TestCase):
    def setUp(self):
        self.api = api = self.enterContext(Kubernetes(self.enterContext(cluster.Stores(1))))
        api.start_server()
        api.start_controllers("statefulset,disruption,persistentvolume-binder")
        api.start_scheduler()
        for name in NODES:
            api.add_node(name)
        for n in range(5):
            api.call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": f"v{n}"}, "spec": {
                "capacity": {"storage": "20Gi"}, "accessModes": ["ReadWriteOnce"],
                "hostPath": {"path": f"/unused/{n}"}}})
        self.certs = self.create_secret("kvd-tls")
        released = api.home / "released"
        released.mkdir(0o755)
        run(SOURCE / "tests/released/programs.sh", RELEASE, released)
        self.kubelet = self.enterContext(kubelet.Kubelet(
            api, {"kvd:0.4.0": released, "kvd:new": BIN, "kvd:newer": BIN}))

    def tool(self, program, *words):
        return run(program, "--kubeconfig", self.api.home / "kubeconfig", *words,
                   env=cluster.ENVIRONMENT | {"HOME": str(self.api.home)})

    def create_secret(self, name):
        certs = self.api.home / name
        run(BIN / "kvctl", "cert", "ca", certs)
        run(BIN / "kvctl", "cert", "issue", certs, "--stores", "*.kvd.default.svc",
            "--aliases", "kvd.default.svc", "--users", "admin")
        self.tool("kubectl", "create", "secret", "generic", name,
                  "--from-file", certs / "store-all.kvd.default.svc")
        return certs

    def helm(self, image, replicas=3, chart=CHART, secret="kvd-tls"):
        self.tool("helm", "upgrade", "--install", "kvd", chart, "--set", f"tlsSecret={secret}",
                  "--set", f"image={image},replicas={replicas},flags={{--memory-mb=256}}")

    def ctl(self, *words, **options):
        return run(BIN / "kvctl", "--tls-dir", self.certs / "user-admin", "--timeout-ms", 15_000,
                   "--connect", ",".join(f"kvd-{n}.kvd.default.svc:7480" for n in range(3)),
                   *words, **options)

    def wait(self, condition):
        try:
            until(condition, SECONDS)
        except AssertionError as error:
            logs = "".join(f"\n{log.name}\n{log.read_text()[-1500:]}"
                           for log in sorted(self.kubelet.home.glob("*.log")))
            pods = self.tool("kubectl", "get", "pods", "-o", "wide")
            raise AssertionError(pods + logs) from error

    def await_pods(self, image, count=3, ready=True):
        self.wait(lambda: [(pod.container["image"], pod.running(), pod.ready or not ready)
                           for pod in self.kubelet.pods.values()] == [(image, True, True)] * count)

    def await_health(self, stores):
        self.wait(lambda: self.ctl("store", "list", code=None).count(" serving ") == stores and
                  self.ctl("health", code=None).startswith("healthy") and
                  "running" not in self.ctl("op", "list"))

    def initialise(self):
        log = self.kubelet.home / "kvd-0.log"
        self.wait(lambda: "waiting for the cluster" in log.read_text())
        run(*self.kubelet.pods["kvd-0"].enter(), "kvd", "--init", "--data-dir", "store")
        self.await_health(3)
        self.writer = Writer(self.ctl)
        self.addCleanup(self.writer.finish)

    def check_writes(self):
        self.writer.finish()
        self.assertEqual(self.writer.errors, [])
        self.assertGreater(len(self.writer.keys), 50)
        self.assertEqual(self.ctl("scan", "--keys-only").split(), sorted(self.writer.keys))

    def test_from_a_wrong_image_to_the_removal(self):
        self.helm("kvd:mistyped")
        self.wait(lambda: len(self.kubelet.pods) == 3)
        self.helm("kvd:new")
        self.await_pods("kvd:new")
        self.initialise()
        for step in (self.roll_out_while_a_store_is_down, self.roll_back_a_wrong_certificate,
                     self.grow_and_lose_each_node, self.shrink_without_a_drain, self.check_writes):
            step()
        self.tool("helm", "uninstall", "kvd")
        self.wait(lambda: not self.kubelet.pods)

    def stop_first_store(self):
        self.kubelet.down.add("kvd-0")
        self.wait(lambda: not self.kubelet.pods["kvd-0"].ready)

    def remove(self, pod, *flags):
        store, = (line.split()[0] for line in self.ctl("store", "list").splitlines()
                  if f"{pod}." in line)
        if "--lost" not in flags:
            self.ctl("store", "drain", store)
        self.wait(lambda: "OK" in self.ctl("store", "remove", store, *flags, code=None))

    def roll_out_while_a_store_is_down(self):
        last = self.kubelet.pods["kvd-2"]
        self.stop_first_store()
        self.helm("kvd:newer")
        self.wait(last.deleted)
        log = self.kubelet.home / "kvd-2.log"
        self.wait(lambda: log.read_text().count("cannot be stopped") > 5 or not last.running())
        self.assertTrue(last.running())
        self.kubelet.down.clear()
        self.await_pods("kvd:newer")
        self.await_health(3)

    def roll_back_a_wrong_certificate(self):
        self.create_secret("other")
        last = self.kubelet.pods["kvd-2"]
        self.helm("kvd:newer", secret="other")
        self.wait(lambda: (pod := self.kubelet.pods.get("kvd-2", last)) is not last and
                  pod.running() and pod.started)
        self.helm("kvd:newer")
        self.await_pods("kvd:newer")
        self.await_health(3)

    def grow_and_lose_each_node(self):
        self.ctl("setting", "set", "cores-per-group", 2)
        self.stop_first_store()
        self.helm("kvd:newer", 5)
        self.wait(lambda: "kvd-3." in (stores := self.ctl("store", "list")) and "kvd-4." in stores)
        self.kubelet.down.clear()
        self.await_pods("kvd:newer", 5)
        self.await_health(5)
        for key in "hnt":
            self.wait(lambda: "OK" in self.ctl("shard", "split", key, code=None))
        self.ctl("shard", "scatter")
        for node in NODES:
            self.await_health(5)
            self.kubelet.down.add(node)
            self.wait(lambda: "has not responded" in self.ctl("health", code=None))
            self.assertNotIn("without a majority", self.ctl("group", "list"))
            self.kubelet.down.clear()
            self.await_pods("kvd:newer", 5)

    def shrink_without_a_drain(self):
        """Kubernetes deletes both pods at once, although a third one is down."""
        self.await_health(5)
        logs = [self.kubelet.home / f"kvd-{n}.log" for n in (3, 4)]

        def refusals():
            return sum(log.read_text().count("cannot be stopped") for log in logs)
        self.stop_first_store()
        self.helm("kvd:newer", 3)
        self.wait(lambda: refusals() > 5 or len(self.kubelet.pods) == 3)
        self.assertNotIn("without a majority", self.ctl("group", "list"))
        self.kubelet.down.clear()
        self.wait(lambda: self.kubelet.pods["kvd-0"].ready)
        self.ctl("setting", "set", "store-down-s", 20)
        self.await_pods("kvd:newer", 3)
        for pod in ("kvd-3", "kvd-4"):
            self.remove(pod, "--lost")
        self.await_health(3)

    def test_an_upgrade_from_the_chart_of_0_4_0(self):
        run("sh", "-c", f"git -C {SOURCE} archive {RELEASE} deploy/helm | tar -xC {self.api.home}")
        self.helm("kvd:0.4.0", chart=self.api.home / "deploy/helm")
        self.await_pods("kvd:0.4.0", ready=False)
        self.initialise()
        for image in ("kvd:0.4.0", "kvd:new"):
            before = set(self.kubelet.pods.values())
            self.helm(image)
            self.wait(lambda: not before & set(self.kubelet.pods.values()))
            self.await_pods(image)
        self.await_health(3)
        self.assertIn("host=node-", self.ctl("store", "list"))
        self.grow_and_shrink_with_a_drain()
        self.check_writes()

    def grow_and_shrink_with_a_drain(self):
        self.helm("kvd:new", 4)
        self.await_health(4)
        self.remove("kvd-3")
        self.helm("kvd:new", 3)
        self.await_pods("kvd:new")
        self.await_health(3)


if __name__ == "__main__":
    kubelet.enter_namespaces()
    unittest.main(verbosity=2)
