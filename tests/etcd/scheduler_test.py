"""Kubernetes' scheduler places the pods of deploy/kubernetes. The nodes are API objects only."""
import unittest

import yaml

import cluster
from kubernetes_test import SECONDS, Kubernetes
from stores import SOURCE, until

PODS = "/api/v1/namespaces/default/pods"
TEMPLATE, = (one["spec"]["template"] for one in
             yaml.safe_load_all((SOURCE / "deploy/kubernetes/kvd.yaml").read_text())
             if one["kind"] == "StatefulSet")


class Scheduler(unittest.TestCase):
    def add_pods(self, numbers):
        for n in numbers:
            spec = {**TEMPLATE["spec"], "volumes": [*TEMPLATE["spec"]["volumes"],
                                                    {"name": "data", "emptyDir": {}}]}
            pod = {"metadata": {**TEMPLATE["metadata"], "name": f"kvd-{n}"}, "spec": spec}
            until(lambda pod=pod: self.api.status("POST", PODS, pod) == 201, SECONDS)

    def nodes_of_pods(self):
        """Waits for the scheduler's verdict on each pod."""
        def decided():
            pods = self.api.call("GET", PODS)["items"]
            return all(pod["status"].get("conditions") for pod in pods) and pods
        return sorted(pod["spec"].get("nodeName", "none") for pod in until(decided, SECONDS))

    def test_the_spread_of_pods(self):
        self.api = self.enterContext(Kubernetes(self.enterContext(cluster.Stores(1))))
        self.api.start_server()
        self.api.start_controllers()
        self.api.add_node("worker-1")
        self.api.add_node("worker-2")
        self.api.start_scheduler()
        self.add_pods(range(3))
        self.assertEqual(self.nodes_of_pods(), ["none", "worker-1", "worker-2"])

        self.api.add_node("control", {"key": "node-role.kubernetes.io/control-plane",
                                      "effect": "NoSchedule"})
        self.api.add_node("worker-3")
        until(lambda: self.nodes_of_pods() == ["worker-1", "worker-2", "worker-3"], SECONDS)
        self.add_pods(range(3, 5))
        nodes = self.nodes_of_pods()
        self.assertEqual(set(nodes), {"worker-1", "worker-2", "worker-3"})
        self.assertEqual(max(map(nodes.count, nodes)), 2)


if __name__ == "__main__":
    unittest.main()
