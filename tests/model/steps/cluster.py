"""Shard operations, failures of stores, and an operator's read-only commands."""
import copy
import random

from registry import ANY, FLAG, KEYS, step
from shell import eventually, require
from steps.backups import backup, stop_periodic_backups
from steps.jobs import cancel_standing_job

STORES = [1, 2, 3]
BOUNDARIES = ["a/bulk/2", "a/k2", "b/", "b/k1", "c/", "lock/a/", "o/shop1", "s/a/k", "t/2", "u/"]
# A shard on which the controller has another operation in progress refuses a further one.
DONE_OR_REFUSED = [0, 2, 5]
READ_ONLY = ["status", "store list", "store show 1", "group list", "group show 1", "shard list",
             "shard show 1", "config list", "config show 1", "op list --all", "setting list",
             "explain shard 1", "member list", "top --times 1", "job functions",
             "job setting list", "doctor", "recover --plan", "debug bundle",
             "debug bundle --profile-seconds 1", "debug profile 1 --heap"]


@step("shard split, Controller.Begin", 2, boundary=BOUNDARIES)
def split(world, boundary):
    world.kvctl("shard", "split", boundary, codes=DONE_OR_REFUSED)


@step("shard move", 4, boundary=BOUNDARIES, group=ANY, wait=FLAG)
def move(world, boundary, group, wait):
    """Without waiting, the following steps run during the move."""
    world.kvctl("shard", "split", boundary, codes=DONE_OR_REFUSED)
    world.shell.run(f'kvctl shard move "$(shard_at {boundary})" "$(data_group {group})"'
                    + ("" if wait else " --no-wait"), DONE_OR_REFUSED)


@step("op show, op cancel, Controller.Cancel", boundary=BOUNDARIES, group=ANY)
def cancel_move(world, boundary, group):
    """The move may be over, or too far advanced to be cancelled."""
    move(world, boundary, group, wait=False)
    # Bulk changes have ranges. Those of a continuous job disappear when they end.
    world.shell.assign("op", "kvctl -o json op list --all | jq '[.operations[]"
                       " | select(.ranges | length == 0).operation_id | tonumber] | max'")
    world.kvctl("op", "cancel", world.variable("op"), codes=DONE_OR_REFUSED)
    world.kvctl("op", "show", world.variable("op"))


@step("shard merge", boundary=BOUNDARIES)
def merge(world, boundary):
    world.shell.run(f'kvctl shard merge "$(shard_at {boundary})"', DONE_OR_REFUSED)


@step("shard scatter, Controller.Scatter", 0.3)
def scatter(world):
    world.kvctl("shard", "scatter", codes=DONE_OR_REFUSED)


@step("member transfer, Cluster.TransferLeadership", store=STORES, group=range(1, 6))
def transfer_leadership(world, store, group):
    if store != world.model.stopped:
        world.kvctl("member", "transfer", store, "--group", group, codes=None)


@step("status", 2)
def restart_stopped_store(world):
    if world.model.stopped:
        world.shell.run(f"start_store {world.model.stopped}; await_store {world.model.stopped}")
        world.model.stopped = 0


@step("status", 2, store=STORES, signal=["TERM", "KILL"], stays_down=FLAG)
def stop_store(world, store, signal, stays_down):
    restart_stopped_store(world)
    world.shell.run(f"finish store{store} {signal}", [0] if signal == "TERM" else None)
    world.model.stopped = store
    if stays_down:
        eventually(lambda: require(world.shell.holds(f"kvctl health | grep -q 'store {store} '"),
                                   "health hides a stopped store"))
    else:
        restart_stopped_store(world)


@step("store can-stop", store=STORES)
def can_stop(world, store):
    if world.model.stopped in (0, store):
        world.kvctl("store", "can-stop", store, "--wait")
    else:
        world.kvctl("store", "can-stop", store, codes=[1])


@step("Cluster.AnnounceStop", 0.3, store=STORES)
def reserve_and_restart(world, store):
    """A reservation ends with the store's process."""
    if world.model.stopped == 0:
        world.kvctl("store", "can-stop", store, "--wait", "--reserve")
        world.kvctl("store", "can-stop", store % 3 + 1, codes=[1])
        stop_store(world, store, "TERM", stays_down=False)
        world.kvctl("store", "can-stop", store % 3 + 1, "--wait")


@step("Kv.Put", store=STORES, seconds=[0.7, 1.6], key=KEYS)
def pause_store(world, store, seconds, key):
    restart_stopped_store(world)
    world.shell.run(f'kill -STOP "${{pid[store{store}]}}"; spawn during kvctl'
                    f' put {key} paused; sleep {seconds}; kill -CONT "${{pid[store{store}]}}"')
    world.shell.run("finish during")
    world.data.apply([("put", key, "paused")])


@step("Kv.Put", stores=[*STORES, "all"], seconds=[0.7, 1.6], key=KEYS)
def pause_disks(world, stores, seconds, key):
    directory = "store" if stores == "all" else f"store{stores}"
    world.shell.run(f'printf %s "p$PWD/{directory}" >disk-fault; spawn during kvctl'
                    f' put {key} synced; sleep {seconds}; rm disk-fault')
    world.shell.run("finish during")
    world.data.apply([("put", key, "synced")])


@step("health", 0.2)
def block_a_range(world):
    """Health names the cause of requests that keep failing, and recovers when it is gone."""
    if world.model.stopped:
        return
    change = world.call("Bulk.BeginChange", request_id=random.getrandbits(63) + 1, exclusive=True,
                        timeout_ms=120_000,
                        ranges=[{"range": {"start": b"blocked/", "end": b"blocked0"}}]).change_id
    world.shell.run("spawn blocked kvctl --timeout-ms 90000 put blocked/k v")
    eventually(lambda: require(world.shell.holds(f"kvctl health | grep -q 'change {change} has'"),
                               "health hides requests that keep failing"), 60)
    world.kvctl("op", "cancel", change)
    world.shell.run("finish blocked; kvctl delete blocked/k")


@step("backup create", 0.3, key=KEYS)
def roll_back_all_disks(world, key):
    """All data directories return to a copy. The backups keep one of the history that is lost."""
    def restart_all(meanwhile):
        world.shell.run("for n in 1 2 3; do finish store$n KILL; done; rm -f store?/RESERVE")
        world.shell.run(meanwhile)
        world.shell.run("for n in 1 2 3; do start_store $n; done;"
                        " for n in 1 2 3; do await_store $n; done")
    restart_stopped_store(world)
    cancel_standing_job(world)
    stop_periodic_backups(world)
    world.watchers.stop()
    world.shell.run("finish sdk KILL; kvctl delete --prefix lock/")
    world.model.held.clear()
    saved = copy.deepcopy(world.data)
    restart_all("mkdir disks && cp -a store? disks")
    world.kvctl("put", key, "lost")
    world.data.apply([("put", key, "lost")])
    backup(world, "")
    # A store that has just started issues tokens without the name of the history. A named token
    # begins with the byte 2, and the third line of a checkpoint is the token in base64.
    world.shell.run(f"rm -rf lost-feed; spawn lost-feed kvctl changes {key} --to lost-feed;"
                    f" await 'kvctl put {key} lost && grep -qs lost lost-feed/*.jsonl';"
                    f" await 'kvctl put {key} lost && sed -n 3p lost-feed/CHECKPOINT |"
                    " grep -q \"^A[g-v]\"'; finish lost-feed KILL", None)
    restart_all("rm -r store? && mv disks/* . && rmdir disks")
    require(world.shell.holds(f"timeout 60 kvctl changes {key} --to lost-feed 2>&1 |"
                              " grep -q 'add --resync'"), "a feed continues after a rollback")
    world.model.data = saved
    world.shell.run("start_sdk")
    world.watchers.start()
    backup(world, "")


@step("health, verify, Cluster.ListTroubles, Cluster.StartVerification, Cluster.GetVerification")
def check_health(world):
    healthy = not world.model.stopped
    eventually(lambda: require(world.shell.holds("kvctl health") == healthy, "health",
                               world.shell.read(".out")))
    if healthy:
        world.kvctl("verify")


@step("status, store list, store show, group list, group show, shard list, shard show, "
      "config list, config show, op list, setting list, explain shard, member list, top, "
      "job functions, job setting list, doctor, recover, debug bundle, Cluster.Status, "
      "Cluster.Members, debug profile, Monitor.Profile, "
      "Controller.ListStores, Controller.ListGroups, Controller.Query, Controller.DescribeShard, "
      "Controller.ListConfigs, Controller.ListOperations, Controller.ListSettings, "
      "Controller.Explain, Jobs.ListFunctions, Jobs.ListJobSettings", 2, command=READ_ONLY)
def inspect(world, command):
    world.kvctl(*command.split(), codes=[0, 1])


@step("setting set, job setting set, store label, Controller.SetSetting, Jobs.SetJobSetting, "
      "Controller.SetStoreLabel", 0.5,
      command=["setting set moves-at-once 1", "job setting set jobs-at-once 2",
               "store label 1 disk=ssd", "setting set history-retention-s 7200"])
def configure(world, command):
    world.kvctl(*command.split())
