"""Storage quotas. Wide ones stay in force, so that all later steps run under them."""
from model import EXACT, TENANT, under
from registry import step
from shell import eventually, require_equal


@step("quota set, quota list, Access.ListQuotas", 1.5, prefix=[*EXACT, ""])
def measure_storage(world, prefix):
    def check():
        for entry in world.call("Access.ListQuotas").quotas:
            if (listed := entry.quota.prefix.decode()) in EXACT:
                require_equal(entry.live_bytes,
                              sum(len((key + one.value).encode()) + 64
                                  for key, one in under(world.data.keys, listed).items()),
                              "size under a quota")
    # A named keyspace has a quota of its own.
    world.kvctl("quota", "set", prefix, "10GiB", codes=[2 if prefix == TENANT else 0])
    eventually(check)
    world.kvctl("quota", "list")


@step("quota set, quota remove", 0.5)
def exceed_quota(world):
    world.shell.run("head -c 1200000 /dev/zero | tr '\\0' v >large")
    world.kvctl("quota", "set", "full/", "1MiB", "--history", "1GiB")
    world.kvctl("put", "full/large", "--file", "large")
    eventually(lambda: world.kvctl("put", "full/small", "v", codes=[5]))
    world.kvctl("delete", "--prefix", "full/")
    world.kvctl("quota", "remove", "full/")
