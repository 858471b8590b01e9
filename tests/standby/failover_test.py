"""A primary under writes of every kind, 100 ms away from its standby, is lost or hands over."""
import link
from rpc import Caller
from sites import Site
from stores import until
from targets import TargetTest
from workload import ETCD_LEASE, EVERYTHING, KEYSPACES, QUERY, Workload, etcd_caller, read, versions

KEYS = 2000


def lasting(rows):
    """Keys with a short TTL may have expired on one side."""
    return {key: (version.value, version.version, version.leased) for key, version in rows.items()
            if version.leased or not 0 < version.expires_at < version.version + (60_000 << 18)}


def etcd_pairs(cluster, keyspace):
    response = read(etcd_caller(cluster, keyspace), "KV.Range", serializable=True, **EVERYTHING)[0]
    return response.header.revision, list(response.kvs)


class Failover(TargetTest):
    def setUp(self):
        self.primary = self.enterContext(Site(3, "--cores", 4, "--retention-s", 3600))
        self.standby = self.enterContext(Site(1, "--cores", 8))

    def follow_under_faults(self):
        primary, standby = self.primary, self.standby
        standby.follow(primary, through=link.addresses(primary))
        for site, key in ((primary, "k00700"), (standby, "k01300")):
            until(lambda: site.succeeds("shard", "split", key))
            shard = site.json("shard", "list")[0]["shards"][-1]
            groups = {int(one["group"]["group_id"])
                      for one in site.json("group", "list")[0]["groups"]}
            for group in groups - {1, int(shard["group_id"]), site.settings()["etcd-group"]}:
                site.succeeds("shard", "move", shard["shard_id"], group, "--no-wait")
        for site, n in ((primary, 1), (standby, 1), (primary, 2)):
            site.kill(n)
            site.start(n)
            until(lambda: site.succeeds("standby", "status"))
            standby.catch_up(primary)
            self.assert_sum(standby)

    def assert_sum(self, site):
        accounts = [b"account", b"z-account"]
        items = read(Caller(site.address()), "Kv.MultiGet", keys=accounts)[0].items
        self.assertEqual(sum(int(item.version.value or 0) for item in items), 0)

    def assert_equals_primary_at(self, timestamp):
        expected = lasting(versions(self.primary, timestamp))
        self.assertTrue(lasting(versions(self.standby)) == expected)
        self.assertEqual(self.standby.ctl("sql", QUERY),
                         self.primary.ctl("sql", QUERY, "--timestamp", timestamp))
        self.assert_sum(self.standby)

    def test_a_forced_promotion_keeps_one_timestamp(self):
        primary, standby = self.primary, self.standby
        with Workload(primary, KEYS) as load:
            self.follow_under_faults()
            primary.freeze()
            kept = int(standby.json("standby", "promote")[0]["promotion"]["kept"])
            primary.thaw()
        self.assertGreater(load.acknowledged, 100)
        self.assert_equals_primary_at(kept)
        for keyspace in KEYSPACES:
            self.assertGreater(etcd_pairs(standby, keyspace)[0], etcd_pairs(primary, keyspace)[0])
        standby.ctl("lease", "revoke", load.leases[0])
        self.assertEqual(standby.ctl("scan", f"leased/{load.leases[0]}/"), "")
        primary.follow(standby, "--discard", through=link.addresses(standby))
        self.assertTrue(lasting(versions(standby)) == lasting(versions(primary)))

    def test_a_planned_promotion_loses_nothing(self):
        primary, standby = self.primary, self.standby
        with Workload(primary, KEYS):
            self.follow_under_faults()
            promotion = standby.json("standby", "promote", "--planned")[0]["promotion"]
        self.assert_equals_primary_at(int(promotion["kept"]))
        self.assertTrue(lasting(versions(standby)) == lasting(versions(primary)))
        for keyspace in KEYSPACES:
            self.assertEqual(etcd_pairs(standby, keyspace)[1], etcd_pairs(primary, keyspace)[1])
            etcd_caller(standby, keyspace).call("Lease.LeaseRevoke", ID=ETCD_LEASE)
            self.assertEqual([pair for pair in etcd_pairs(standby, keyspace)[1] if pair.lease], [])
