"""A standby of one store, which follows the cluster through the other steps."""
from model import EXACT
from registry import FLAG, step
from shell import require_equal


def rows(world, prefix):
    """Keys, values and versions, without the expiry times, which are estimates."""
    scan = f"{prefix} kvctl -o json scan | jq -c 'del(.expires_at, .expires_at_text)'"
    return [row for row in world.shell.run(scan).out.splitlines()
            if row.startswith(tuple('{"key":"' + exact for exact in EXACT))]


def catch_up(world):
    world.kvctl("put", "private/clock", world.name("tick"))
    world.shell.run("await '[ \"$(at_standby kvctl get private/clock 2>/dev/null)\" = "
                    "\"$(kvctl get private/clock)\" ]'")
    require_equal(rows(world, "at_standby"), rows(world, ""), "the standby's keys")
    both = 'KVCTL_CONNECT="$(at_standby printenv KVCTL_CONNECT),$KVCTL_CONNECT"'
    world.shell.run(f"{both} kvctl put private/clock {world.name('tick')}")


@step("standby follow, standby status, Standby.ChangeStandby, Standby.GetStandby", 2)
def compare_standby(world, confirm=True):
    """`confirm`: an earlier step may have recovered the primary, which is then the older one."""
    world.kvctl("put", "private/clock", world.name("tick"))  # an empty primary would be refused
    own = '--discard-cluster "$(at_standby kvctl -o json status | jq -r .cluster_id)"'
    world.shell.run('start_standby && at_standby kvctl standby follow "$KVCTL_CONNECT" --discard '
                    + (own if confirm else ""))
    catch_up(world)
    world.shell.run("at_standby kvctl standby status")


@step("standby promote, standby forget", forget=FLAG)
def promote_standby(world, forget):
    """The standby's next follow discards its write, and keeps it recoverable."""
    compare_standby(world)
    world.shell.run("at_standby kvctl standby promote")
    require_equal(rows(world, "at_standby"), rows(world, ""), "the promoted cluster's keys")
    world.shell.run("at_standby kvctl put a/tail discarded")
    plan = world.shell.run('at_standby kvctl standby follow "$KVCTL_CONNECT" --discard --dry-run')
    require_equal(plan.out.startswith("would discard"), True, "the plan of a follow")
    for standby in world.json("standby", "status")[0]["standbys"] if forget else []:
        world.kvctl("standby", "forget", standby["cluster_id"])
    world.shell.run("at_standby kvctl setting set undo-window-s 3600")
    compare_standby(world, confirm=False)
    saved = "$(at_standby kvctl -o json standby status | jq -r '.discarded[-1].timestamp')"
    exported = world.shell.run(f'at_standby kvctl export - --format raw --discarded "{saved}"')
    require_equal("a/tail\tdiscarded" in exported.out.splitlines(), True, "the discarded key")
