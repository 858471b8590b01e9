#!/usr/bin/env -S python3 -B
"""Plants known mistakes in the code, one at a time, and shows that the simulators find each.

    tests/mutants/mutants.py [--only NAME ...] [--by SIMULATOR ...] [--quarter N] [--seeds N] [--core-seeds N]
    tests/mutants/mutants.py --check

Each mutant is a small replacement that has cost some real system data. It is built in a copy of the tree. The tests of a
group's state, the scenarios and a few seeds of each simulator then run, followed by more seeds, until one fails. A
failure counts only if the unchanged tree passes the same test or seed. A mutant that no seed within the limit finds is
a hole in the checkers, and so is one whose runs hang, unless it may: the exit code is 1.

Mutants of code that the simulators do not reach, or reach rarely, name the CTest test that must detect them.

--check builds and runs nothing: it tells whether the code that each mutant replaces is still there, in a second.
"""
import argparse
import pathlib
import re
import shutil
import subprocess
import sys
import time

from cluster_mutants import CLUSTER_MUTANTS
from scenario_mutants import SCENARIO_MUTANTS
from standby_mutants import STANDBY_MUTANTS
from tested_mutants import TESTED_MUTANTS

ROOT = pathlib.Path(__file__).resolve().parents[2]
SCRATCH = ROOT / ".build" / "mutants"

# A mutant has to be found within so many seeds; more are refused (docs/internals/testing/simulator.md).
SEEDS_MAX = 2000
CORE_SEEDS_MAX = 10000
RECIPE_SEEDS_MAX = 200
# The seeds of each simulator grow by rounds, so that a mutant does not wait for all seeds of those that miss it.
ROUND_DIVISORS = (100, 10, 1)
# What a run may take, for each second that the control took for as many seeds: no slow machine is a hang.
SLOWDOWN_MAX = 20

# A mutant can leave code unused, and the build treats warnings as errors.
ALLOW_WARNINGS = "".join(f'#pragma GCC diagnostic ignored "-W{warning}"\n' for warning in (
    "pragmas", "unknown-warning-option",  # gcc and clang each lack some of these warnings
    "unused-variable", "unused-but-set-variable", "unused-parameter", "unused-but-set-parameter", "unused-function",
    "unused-value", "empty-body", "parentheses", "type-limits", "misleading-indentation", "maybe-uninitialized"))

# Names of mutants whose runs may go on for ever: of these alone a hang is a find.
MAY_HANG = set()

# The simulators, the quickest first, and what builds each.
TARGETS = {"transfers": "raft_tests", "failover": "raft_tests", "read-leases": "raft_tests",
           "groups": "server_tests", "outputs": "sim_tests",
           "disks": "sim_tests", "leases": "sim_tests",
           "transactions": "sim_tests", "watches": "sim_tests", "schedules": "sim_tests",
           "cores": "core_chaos", "scenarios": "sim_tests", "jobs": "jobs_soak", "cluster": "soak",
           "backups": "world_soak", "bulk": "world_soak", "upgrade": "world_soak", "world": "world_soak",
           "standby": "standby_soak", "all-scenarios": "sim_tests"}
# The CTest tests that mutants name, and the build targets of each.
TESTS = {"layers_test": "server_tests", "sql_differential_test": "run_sql kvd kvctl kvd-worker",
         "sql_golden_test": "run_sql", "sql_skew_test": "run_sql", "backup_test": "kvd kvctl",
         "partial_restore_test": "kvd kvctl kvd-worker", **dict.fromkeys(SCENARIO_MUTANTS, "sim_tests")}


def run(words, **options):
    return subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **options)


def copy_tree():
    source = SCRATCH / "src"
    files = run(["git", "ls-files", "-co", "--exclude-standard"], cwd=ROOT).stdout.split("\n")
    for name in filter(None, files):
        to = source / name
        if not (ROOT / name).is_file():
            continue
        to.parent.mkdir(parents=True, exist_ok=True)
        if not to.exists() or to.read_bytes() != (ROOT / name).read_bytes():
            shutil.copy(ROOT / name, to)
    return source


def build(source, chosen):
    # With the preset and the relative paths of tests/run.sh, the compiler cache has all unchanged units.
    directory = source / ".build" / "tests"
    if not (directory / "build.ninja").exists():
        run(["cmake", "--preset", "tests"], cwd=source, check=True)
    targets = {target for by in chosen for target in (TARGETS | TESTS)[by].split()}
    return run(["cmake", "--build", directory, "--target", *sorted(targets)]), directory


def failing_seed(output):
    found = re.search(r"seed (\d+) failed", output)
    return int(found.group(1)) if found else None


def simulators(directory, core_seeds, seeds, chosen, divisor=1):
    """Name, command and number of seeds of each that is chosen. A simulator gets its seeds divided by `divisor`."""
    recipe_seeds = min(seeds, RECIPE_SEEDS_MAX)
    core_seeds, seeds = max(core_seeds // divisor, 1), max(seeds // divisor, 1)
    found = [("transfers", [directory / "tests/raft/raft_tests", "transfer_test.cc", "--gtest_brief=1"], 1),
             ("failover", [directory / "tests/raft/raft_tests", "failover_test.cc", "--gtest_brief=1"], 1),
             ("read-leases", [directory / "tests/raft/raft_tests", "read_lease_test.cc", "--gtest_brief=1"], 1),
             ("groups", [directory / "tests/server/server_tests", "server/group/", "--gtest_brief=1"], 1),
             ("outputs", [directory / "tests/sim/sim_tests", "output_scenario_test.cc", "--gtest_brief=1"], 1),
             ("disks", [directory / "tests/sim/sim_tests", "slow_disk_scenario_test.cc", "--gtest_brief=1"], 1),
             ("leases", [directory / "tests/sim/sim_tests", "lease_scenario_test.cc", "--gtest_brief=1"], 1),
             ("transactions", [directory / "tests/sim/sim_tests", "transaction_scenario_test.cc", "--gtest_brief=1"], 1),
             ("watches", [directory / "tests/sim/sim_tests", "watch_scenario_test.cc", "--gtest_brief=1"], 1),
             ("schedules", [directory / "tests/sim/sim_tests", "schedule_scenario_test.cc", "--gtest_brief=1"], 1),
             ("cores", [directory / "tests/raft/core_chaos", "--seeds", str(core_seeds)], core_seeds),
             ("scenarios", [directory / "tests/sim/sim_tests", "scenario_test.cc", "--gtest_brief=1"], 1),
             ("jobs", [directory / "tests/mapreduce/coordinator/jobs_soak", "--stop", "--seeds", str(seeds)], seeds),
             ("cluster", [directory / "tests/sim/soak", "--stop", "--seeds", str(seeds)], seeds),
             ("backups", [directory / "tests/sim/world_soak", "--backups", "--stop", "--seeds", str(seeds)], seeds),
             ("bulk", [directory / "tests/sim/world_soak", "--bulk", "--stop", "--seeds", str(seeds)], seeds),
             ("upgrade", [directory / "tests/sim/world_soak", "--upgrade", "--stop", "--seeds", str(seeds)], seeds),
             ("world", [directory / "tests/sim/world_soak", "--stop", "--seeds", str(seeds)], seeds),
             ("standby", ["env", "KVD_SMALL_BUDGETS=1", directory / "tests/sim/standby_soak", "--stop", "--seeds", str(seeds)],
              seeds),
             ("all-scenarios", [directory / "tests/sim/sim_tests", "sim/scenarios/", "--gtest_brief=1", "--gtest_fail_fast"], 1)]
    ctest = ["env", f"KVD_RECIPE_SEEDS={recipe_seeds}", "ctest", "--test-dir", directory]
    found += [(test, [*ctest, "--no-tests=error", "--output-on-failure", "-R", f"^{test}$"], 1)
              for test in TESTS]
    return [simulator for simulator in found if simulator[0] in chosen]


def control(directory, seeds, core_seeds, chosen):
    """Runs the first round on the unchanged tree, and exits if it fails. Keeps the simulators for `confirm`. Returns the
    seconds that a seed takes, by simulator."""
    took = {}
    for by, command, count in simulators(directory, core_seeds, seeds, chosen, ROUND_DIVISORS[0]):
        start = time.monotonic()
        ran = run(command)
        if ran.returncode != 0:
            sys.exit(f"the tree as it is fails, so that no find would mean anything:\n{ran.stdout[-4000:]}")
        took[by] = (time.monotonic() - start) / count
        print(f"{'(none: the tree as it is)':62} {'clean':9} {count:>6}  {took[by] * count:.0f}  {by}", flush=True)
        if "--seeds" in command:
            shutil.copy(next(word for word in command if isinstance(word, pathlib.Path)), SCRATCH)
    return took


def confirm(command, seed):
    """Exits unless the unchanged simulator passes the seed at which a mutant's `command` has failed."""
    unchanged = [SCRATCH / word.name if isinstance(word, pathlib.Path) else word for word in command[:-1]]
    ran = run([*unchanged, "1", "--first", str(seed)])
    if ran.returncode != 0:
        sys.exit(f"the unchanged tree fails seed {seed} too:\n{ran.stdout[-4000:]}")


def hunt(name, source, directory, seeds, core_seeds, took, chosen):
    """Verdict ("found", "missed" or "hung"), by which simulator, and at which seed. Each simulator is built when its turn
    comes, because a mutant of a header would otherwise rebuild most of the tree for simulators that never run."""
    for divisor in ROUND_DIVISORS:
        for by, command, count in simulators(directory, core_seeds, seeds, chosen, divisor):
            has_seeds = "--seeds" in command
            if not has_seeds and divisor != ROUND_DIVISORS[0]:
                continue
            built, _ = build(source, [by])
            if built.returncode != 0:
                sys.exit(f"{name}: does not build\n{built.stdout}")
            try:
                ran = run(command, timeout=60 + SLOWDOWN_MAX * took[by] * count)
            except subprocess.TimeoutExpired:
                return "hung", by, None
            if by in TESTS and "***Timeout" in ran.stdout:
                return "hung", by, None
            seed = failing_seed(ran.stdout)
            if seed is not None and has_seeds:
                confirm(command, seed)
            # Runs of whole systems also fail for what never happened in them, which is no find.
            if seed is not None or (not (TARGETS | TESTS)[by].endswith("soak") and ran.returncode != 0):
                return "found", by, seed
    return "missed", "-", None


def mutate(source, name, files, replacements):
    """Maps each file of the mutant to its mutated text. Exits if the code to replace is not there."""
    olds, news = replacements[::2], replacements[1::2]
    mutated = {}
    for file, old, new in zip([files] * len(olds) if isinstance(files, str) else files, olds, news):
        text = mutated.get(source / file) or (source / file).read_text()
        if text.count(old) != 1:
            sys.exit(f"{name}: the code to replace is {text.count(old)} times in {file}")
        mutated[source / file] = text.replace(old, new)
    return mutated


def seeds_up_to(most):
    def parse(text):
        if not text.isdigit() or not 1 <= int(text) <= most:
            raise argparse.ArgumentTypeError(f"{text} is no number from 1 to {most}")
        return int(text)
    return parse


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="*", default=[], help="parts of names")
    parser.add_argument("--by", nargs="+", choices=[*TARGETS, *TESTS], default=[*TARGETS, *TESTS],
                        help="the simulators and tests to run; other mutants are left out")
    parser.add_argument("--quarter", type=int, choices=range(4), help="only every fourth mutant, from this one")
    parser.add_argument("--seeds", type=seeds_up_to(SEEDS_MAX), default=SEEDS_MAX,
                        help=f"of each kind of simulated cluster, at most {SEEDS_MAX}")
    parser.add_argument("--core-seeds", type=seeds_up_to(CORE_SEEDS_MAX), default=CORE_SEEDS_MAX,
                        help=f"of bare cores, at most {CORE_SEEDS_MAX}")
    parser.add_argument("--check", action="store_true", help="only whether all can be planted")
    return parser.parse_args()


def choose(only, by):
    """The selected mutants, each preceded by the simulators or the test that must detect it."""
    mutants = [([name for name in by if name in TARGETS and name != "standby"], *mutant) for mutant in CLUSTER_MUTANTS]
    mutants += [(["standby"], *mutant) for mutant in STANDBY_MUTANTS if "standby" in by]
    mutants += [([test], *mutant) for test in TESTS if test in by for mutant in TESTED_MUTANTS[test]]
    return [m for m in mutants if m[0] and (not only or any(part in m[1] for part in only))]


def main():
    arguments = parse_arguments()
    chosen = choose(arguments.only, arguments.by)
    if arguments.quarter is not None:
        chosen = chosen[arguments.quarter::4]
    if not chosen:
        sys.exit(f"--only {' '.join(arguments.only)}: no mutant that --by selects has that in its name")
    if arguments.check:
        for _, name, file, *replacements in chosen:
            mutate(ROOT, name, file, replacements)
        return
    source = copy_tree()
    needed = {by for detectors, *_ in chosen for by in detectors}
    built, directory = build(source, needed)
    if built.returncode != 0:
        sys.exit(built.stdout)
    print(f"{'MUTANT':62} {'FOUND BY':9} {'SEEDS':>6}  SECONDS")
    took = control(directory, arguments.seeds, arguments.core_seeds, needed)
    holes = 0
    for detectors, name, file, *replacements in chosen:
        start = time.monotonic()
        mutated = mutate(source, name, file, replacements)
        originals = {path: path.read_text() for path in mutated}
        for path, text in mutated.items():
            path.write_text(ALLOW_WARNINGS + text)
        try:
            verdict, by, seed = hunt(name, source, directory, arguments.seeds, arguments.core_seeds, took, detectors)
        finally:
            for path, text in originals.items():
                path.write_text(text)
        holes += verdict == "missed" or (verdict == "hung" and name not in MAY_HANG)
        told = by if verdict == "found" else verdict
        print(f"{name:62} {told:9} {seed if seed is not None else '-':>6}  {time.monotonic() - start:.0f}", flush=True)
    print(f"{len(chosen)} mutants, {holes} not found")
    sys.exit(1 if holes else 0)


if __name__ == "__main__":
    main()
