"""Jobs over ordinary keys, and a standing job."""
from checks import STANDING_INPUT, STANDING_OUTPUT
from model import DATA, under
from registry import step
from shell import eventually, line, require, require_equal

POISON = "poison"
MAP = f"function map(k, v) if v == '{POISON}' then error('bad record') end emit(k, #v) end"


def expected_copy(world, prefix):
    return {key: entry.value for key, entry in under(world.data.keys, prefix).items()}


@step("Jobs.SubmitJob, Jobs.FetchResult", prefix=DATA)
def sdk_job(world, prefix):
    if expected := expected_copy(world, prefix):
        require_equal(world.sdk("job", "copy", prefix), expected, "a job's result")


@step("job result, job show, job logs, job list, job dry-run, Jobs.GetJob, Jobs.FetchLog, "
      "Jobs.ListJobs, Jobs.DryRun", prefix=DATA)
def submit_and_fetch(world, prefix):
    if expected := expected_copy(world, prefix):
        world.kvctl("job", "dry-run", "copy", "--input", f"prefix:{prefix}")
        world.shell.assign("job", f"kvctl job submit copy --input prefix:{prefix} --output json")
        for command in ("watch", "show", "logs"):
            world.kvctl("job", command, world.variable("job"))
        world.kvctl("job", "list")
        rows = world.json("job", "result", world.variable("job"), "--format", "json")
        require_equal({row["key"]: row["value"] for row in rows}, expected, "a job's result")


@step("job run", prefix=["a/", "b/"])
def copy_by_job(world, prefix):
    """A copy must not make a temporary key permanent."""
    entries = under(world.data.keys, prefix)
    if entries:
        temporary = any(entry.ttl or entry.lease for entry in entries.values())
        world.kvctl("job", "run", "copy", "--input", f"prefix:{prefix}", "--replace",
                    "--output", "prefix:c/copy/", codes=[int(temporary)])
        if not temporary:
            world.data.delete_prefix("c/copy/")
            world.data.keys.update({f"c/copy/{key}": entry for key, entry in entries.items()})


@step("job run, undo", prefix=["a/", "b/"])
def undo_job_output(world, prefix):
    """A dry run, and then the printed undo, leave the keys as they were."""
    entries = under(world.data.keys, prefix)
    if entries and not any(entry.ttl or entry.lease for entry in entries.values()):
        world.kvctl("put", "c/copy/precious", "kept")
        world.data.apply([("put", "c/copy/precious", "kept")])
        job = ["job", "run", "copy", "--input", f"prefix:{prefix}", "--replace",
               "--output", "prefix:c/copy/"]
        world.kvctl(*job, "--dry-run")
        world.shell.run(line("kvctl", *job) + " 2>&1 | grep -o 'undo c/copy/ .*' >undo")
        world.shell.run("xargs kvctl <undo")


def cancel_standing_job(world):
    if world.model.standing:
        world.kvctl("job", "cancel", world.variable(world.model.standing))
        world.shell.run("await 'has_state $standing CANCELLED'")
        world.model.standing = ""


@step("job submit", 3)
def start_standing_job(world):
    if not world.model.standing:
        world.shell.run(line("echo", MAP) + " >map.lua")
        world.kvctl("delete", "--prefix", STANDING_OUTPUT)
        world.shell.assign("standing", "kvctl job submit --map lua:map.lua --aggregator sum"
                           f" --input prefix:{STANDING_INPUT} --output prefix:{STANDING_OUTPUT}"
                           " --standing --allow-empty --attempts 1")
        world.model.standing = "standing"


@step("job cancel, Jobs.CancelJob", 0.5)
def stop_standing_job(world):
    cancel_standing_job(world)


@step("delete")
def delete_standing_output(world):
    world.kvctl("delete", "--prefix", STANDING_OUTPUT)


@step("health, sql, Jobs.ListViews", 0.5)
def poison_standing_job(world):
    """Readers are warned while a run fails, and the job recovers with its input."""
    if not world.model.standing or world.model.stopped:
        return
    # A failure of the first run would end the job.
    shown = "kvctl -o json job show $standing | jq -e '.standing.{}' >/dev/null"
    world.shell.run(line("await", shown.format("runs")))
    world.kvctl("put", f"{STANDING_INPUT}{POISON}", POISON)
    world.shell.run(line("await", shown.format("failure | length > 0")))
    eventually(lambda: require(world.shell.holds("kvctl health | grep -q standing"),
                               "health hides a failed standing job"), 30)
    views = world.call("Jobs.ListViews", range={"start": STANDING_OUTPUT.encode()}).views
    require(any("failed" in view.warning for view in views), "a stale view has no warning")
    count = world.kvctl("sql", f"SELECT count(*) FROM kv('{STANDING_OUTPUT}')")
    require("is stale" in count.err, "a query of a stale view has no warning")
    world.kvctl("delete", f"{STANDING_INPUT}{POISON}")
    world.shell.run(line("await", shown.format("failure | length == 0")))
