"""Kubernetes' API server and controller manager, from the PATH, keep their state in three stores.

No kubelet runs, so pods are created and never started.
"""
import contextlib
import json
import pathlib
import signal
import ssl
import subprocess
import tempfile
import time
import unittest
import urllib.error
import urllib.request

import cluster
import ports
from stores import run, until

SECONDS = 180
TOKEN = "token-of-the-test"
MAPS = "/api/v1/namespaces/default/configmaps"


def urls(server):
    return [f"http{'s' * server.tls}://{server.endpoint(n)}" for n in server.nodes()]


class Kubernetes(contextlib.ExitStack):
    def __init__(self, stores, overrides=None):
        super().__init__()
        self.stores, self.home = stores, pathlib.Path(tempfile.mkdtemp(dir=stores.home))
        self.overrides = [f"--etcd-servers-overrides={resource}#{';'.join(urls(keyspace))}"
                          for resource, keyspace in (overrides or {}).items()]
        self.port = self.enter_context(ports.pair())
        self.url = f"https://127.0.0.1:{self.port}"
        self.key, self.certificate = self.home / "kubernetes.key", self.home / "kubernetes.crt"
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=kubernetes",
            "-addext", "subjectAltName=IP:127.0.0.1", "-keyout", self.key, "-out", self.certificate)
        (self.home / "tokens").write_text(f"{TOKEN},admin,admin,system:masters\n")
        self.opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(
                context=ssl.create_default_context(cafile=self.certificate)))

    def spawn(self, program, *flags):
        with open(self.home / f"{program}.log", "a") as log:
            return self.stores.spawn(program, *flags, env=cluster.ENVIRONMENT, stdout=log,
                                     stderr=subprocess.STDOUT)

    def start_server(self, *flags):
        self.server = self.spawn(
            "kube-apiserver", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
            "--endpoint-reconciler-type=none", "--secure-port", self.port,
            "--tls-cert-file", self.certificate, "--tls-private-key-file", self.key,
            "--token-auth-file", self.home / "tokens", "--service-account-issuer=test",
            "--service-account-key-file", self.key, "--service-account-signing-key-file", self.key,
            "--service-cluster-ip-range=10.0.0.0/24", "--event-ttl=5s",
            "--etcd-compaction-interval=5s", "--etcd-servers",
            ",".join(urls(self.stores)), *self.overrides, *flags)
        until(lambda: self.status("GET", "/readyz") == 200, SECONDS)

    def start_controllers(self, controllers="deployment,replicaset"):
        (self.home / "kubeconfig").write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": {
                "server": self.url, "certificate-authority": str(self.certificate)}}],
            "users": [{"name": "test", "user": {"token": TOKEN}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        self.spawn("kube-controller-manager", "--kubeconfig", self.home / "kubeconfig",
                   "--secure-port=0", "--leader-elect-renew-deadline=40s",
                   "--leader-elect-lease-duration=60s",
                   f"--controllers={controllers},serviceaccount,garbagecollector")

    def start_scheduler(self):
        self.spawn("kube-scheduler", "--kubeconfig", self.home / "kubeconfig", "--secure-port=0",
                   "--leader-elect=false")

    def add_node(self, name, *taints):
        resources = {"cpu": "64", "memory": "256Gi", "pods": "100"}
        self.call("POST", "/api/v1/nodes", {
            "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name}},
            "status": {"capacity": resources, "allocatable": resources}})
        # This also removes the taint of a node that is not ready.
        self.call("PATCH", f"/api/v1/nodes/{name}", {"spec": {"taints": list(taints)}})

    def open(self, method, path, body=None):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        return self.opener.open(urllib.request.Request(
            self.url + path, body and json.dumps(body).encode(), method=method,
            headers={"Authorization": f"Bearer {TOKEN}", "Content-Type": kind}), timeout=SECONDS)

    def call(self, *request):
        with self.open(*request) as response:
            return json.load(response)

    def status(self, *request):
        """The status of HTTP, or None without a connection."""
        try:
            with self.open(*request) as response:
                return response.status
        except urllib.error.URLError as error:
            return getattr(error, "code", None)

    def names(self, path):
        """Lists in pages of 100."""
        names, token = [], ""
        while token is not None:
            page = self.call("GET", f"{path}?limit=100&continue={token}")
            names += [item["metadata"]["name"] for item in page["items"]]
            token = page["metadata"].get("continue")
        return names


class KubernetesTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.stores = cls.enterClassContext(cluster.tested(3))
        cls.overrides = dict(zip(("/events", "coordination.k8s.io/leases"),
                                 cluster.keyspaces_of(cls.stores, 3)[1:]))
        cls.api = cls.enterClassContext(Kubernetes(cls.stores, cls.overrides))
        cls.api.start_server()
        cls.api.start_controllers()

    def create_map(self, name):
        return self.api.call("POST", MAPS, {"metadata": {"name": name}, "data": {"a": "1"}})

    def test_an_update_of_an_old_version_conflicts(self):
        created = self.create_map("conflict")
        self.api.call("PUT", f"{MAPS}/conflict", created | {"data": {"a": "2"}})
        self.assertEqual(self.api.status("PUT", f"{MAPS}/conflict", created), 409)

    def test_a_list_and_a_watch_have_each_object_once_and_outlast_the_server(self):
        version = self.api.call("GET", MAPS)["metadata"]["resourceVersion"]
        names = [f"many-{n:04}" for n in range(550)]
        with self.api.open("GET", f"{MAPS}?watch=1&resourceVersion={version}") as events:
            for name in names:
                self.create_map(name)
            watched = [json.loads(events.readline())["object"]["metadata"]["name"] for _ in names]
        self.assertEqual(watched, names)
        self.api.server.kill()
        self.api.server.wait()
        self.api.start_server()
        self.assertEqual([name for name in self.api.names(MAPS) if name.startswith("many-")], names)

    @unittest.skipIf(cluster.ON_ETCD, "etcd has one keyspace")
    def test_two_control_planes_stay_separate_while_stores_are_killed(self):
        second = self.enterContext(Kubernetes(cluster.Keyspace(self.stores, "second")))
        second.start_server()
        self.addCleanup(second.server.kill)
        leases = "/apis/coordination.k8s.io/v1/namespaces/default/leases"
        planes = {"first": self.api, "second": second}
        watches = {name: self.enterContext(api.open("GET", leases + "?watch=1"))
                   for name, api in planes.items()}
        for n in range(90):
            if n % 30 == 10:
                self.stores.kill(n // 30 + 1)
            if n % 30 == 29:
                self.stores.start(n // 30 + 1)
                self.stores.await_health()
            for name, api in planes.items():
                lease = {"metadata": {"name": f"{name}-{n:02}"}}
                until(lambda: api.status("POST", leases, lease) in (201, 409), SECONDS)
        for name, api in planes.items():
            names = [f"{name}-{n:02}" for n in range(90)]
            self.assertEqual([json.loads(watches[name].readline())["object"]["metadata"]["name"]
                              for _ in names], names)
            self.assertEqual(api.names(leases), names)
        words = ["get", "/registry/leases/default/", "--prefix", "--keys-only"]
        self.assertEqual(self.stores.etcdctl(*words), "")
        self.assertIn("first-89", self.overrides["coordination.k8s.io/leases"].etcdctl(*words))

    @unittest.skipIf(cluster.ON_ETCD, "Debian's etcd is too old")
    def test_kubeadm_accepts_the_version(self):
        """Other checks fail, because this machine is not a node."""
        config = self.api.home / "kubeadm.yaml"
        head = {"apiVersion": "kubeadm.k8s.io/v1beta4"}

        def preflight(server):
            config.write_text("\n---\n".join(json.dumps(head | part) for part in (
                {"kind": "InitConfiguration", "localAPIEndpoint": {"advertiseAddress": "192.0.2.1"},
                 "nodeRegistration": {"criSocket": f"unix://{self.api.home}/no-runtime"}},
                {"kind": "ClusterConfiguration", "kubernetesVersion": "v1.34.0",
                 "etcd": {"external": {"endpoints": urls(server)}}})))
            return run("kubeadm", "init", "phase", "preflight", "--config", config, "-v=1",
                       env=cluster.ENVIRONMENT, code=None)
        self.assertIn("ExternalEtcdVersion", preflight(self.enterContext(cluster.Members(1))))
        output = preflight(self.stores)
        self.assertIn("validating the external etcd version", output)
        self.assertNotIn("ExternalEtcd", output)

    def test_a_compacted_version_is_gone(self):
        version = self.create_map("compacted")["metadata"]["resourceVersion"]
        exact = f"{MAPS}?resourceVersion={version}&resourceVersionMatch=Exact"
        self.assertEqual(self.api.status("GET", exact), 200)
        until(lambda: self.api.status("GET", exact) == 410, SECONDS)

    def test_an_event_ends_with_its_lease(self):
        events = "/api/v1/namespaces/default/events"
        self.api.call("POST", events, {"metadata": {"name": "short"},
                                       "involvedObject": {"namespace": "default"}})
        until(lambda: self.api.status("GET", f"{events}/short") == 404, SECONDS)

    def test_controllers_scale_a_deployment_while_the_leading_store_is_down(self):
        deployments = "/apis/apps/v1/namespaces/default/deployments"
        labels = {"app": "web"}

        def await_pods(count):
            until(lambda: len(self.api.names("/api/v1/namespaces/default/pods")) == count, SECONDS)
        self.api.call("POST", deployments, {"metadata": {"name": "web"}, "spec": {
            "replicas": 10, "selector": {"matchLabels": labels}, "template": {
                "metadata": {"labels": labels},
                "spec": {"containers": [{"name": "web", "image": "web"}]}}}})
        await_pods(10)
        leader = self.stores.leader()
        self.stores.kill(leader)
        until(lambda: self.api.status("PATCH", f"{deployments}/web", {"spec": {"replicas": 50}})
              == 200, SECONDS)
        await_pods(50)
        self.stores.start(leader)
        self.stores.await_health()
        self.api.call("DELETE", f"{deployments}/web")
        await_pods(0)


@unittest.skipIf(cluster.ON_ETCD, "it uses kvd's users")
class Authenticated(unittest.TestCase):
    def test_a_watch_misses_nothing_while_each_store_is_frozen(self):
        """The API server has no option for a password, so a certificate names its user."""
        stores = self.enterContext(cluster.Stores(3, tls=True))
        stores.issue("--users", "kubernetes")
        stores.ctl("role", "grant", "kubernetes", "read,write", ".etcd:")
        stores.ctl("user", "add", "kubernetes", "--roles", "kubernetes")
        stores.ctl("setting", "set", "token-lifetime-s", 5)
        stores.ctl("auth", "enable")
        api, own = self.enterContext(Kubernetes(stores)), stores.certs / "user-kubernetes"
        api.start_server("--etcd-cafile", own / "ca.crt", "--etcd-certfile", own / "tls.crt",
                         "--etcd-keyfile", own / "tls.key")
        version = api.call("GET", MAPS)["metadata"]["resourceVersion"]
        watch = self.enterContext(api.open("GET", f"{MAPS}?watch=1&resourceVersion={version}"))
        names = []
        for n, process in stores.processes.items():
            process.send_signal(signal.SIGSTOP)
            for _ in range(10):
                names.append(f"map-{len(names):02}")
                body = {"metadata": {"name": names[-1]}}
                until(lambda: api.status("POST", MAPS, body) in (201, 409), SECONDS)
                time.sleep(1)
            process.send_signal(signal.SIGCONT)
            stores.ctl("store", "can-stop", n % 3 + 1, "--wait")
        self.assertEqual([json.loads(watch.readline())["object"]["metadata"]["name"]
                          for _ in names], names)
        self.assertEqual(api.names(MAPS), names)
        self.assertNotIn("permission denied", (api.home / "kube-apiserver.log").read_text())


if __name__ == "__main__":
    unittest.main(verbosity=2)
