"""Kubernetes' API server, from the PATH, continues on a promoted standby without a restart."""
import json
import unittest

import cluster
import link
from kubernetes_test import MAPS, SECONDS, Kubernetes
from stores import until


class KubernetesFailover(unittest.TestCase):
    def create(self, api, name):
        until(lambda: api.status("POST", MAPS, {"metadata": {"name": name}}) in (201, 409), SECONDS)

    def cached(self, api):
        """The list from the server's watch cache."""
        if api.status("GET", MAPS + "?resourceVersion=0") != 200:
            return None
        return {item["metadata"]["name"]: item.get("data")
                for item in api.call("GET", MAPS + "?resourceVersion=0")["items"]}

    def test_the_server_forgets_the_objects_that_the_promotion_has_lost(self):
        primary, standby = (self.enterContext(cluster.Stores(size)) for size in (3, 1))
        api = self.enterContext(Kubernetes(primary))
        api.start_server()
        standby.ctl("standby", "follow", link.addresses(primary))
        for name in ("changed", "deleted"):
            self.create(api, name)
        until(lambda: "configmaps/default/deleted" in standby.etcdctl(
            "get", "/registry/configmaps/", "--prefix", "--keys-only", code=None))
        standby.kill(1)
        api.call("PATCH", f"{MAPS}/changed", {"data": {"tail": "lost"}})
        api.call("DELETE", f"{MAPS}/deleted")
        for n in range(50):
            self.create(api, f"lost-{n}")
        version = api.call("GET", MAPS)["metadata"]["resourceVersion"]
        # The standby takes the address of a lost store, as behind a load balancer.
        for n in primary.nodes():
            primary.kill(n)
        standby.ports["etcd", 1] = primary.port(("etcd", 1))
        standby.start(1)
        standby.ctl("standby", "promote")
        self.create(api, "new")
        until(lambda: self.cached(api) == dict.fromkeys(["changed", "deleted", "new"]), SECONDS)
        with api.open("GET", f"{MAPS}?watch=1&resourceVersion={version}") as events:
            self.assertEqual(json.loads(events.readline())["object"]["code"], 410)
        self.assertIsNone(api.server.poll())
