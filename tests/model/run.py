"""Runs random sequences of user operations on real stores, and compares them with a model.

KVD_BIN names the directory of the programs, SDK_SHELL the program sdk_shell: see run.sh.
"""
import argparse
import dataclasses
import itertools
import pathlib
import signal
import sys
import time

import grpc

import failures
import steps  # noqa: F401 (registers the kinds of steps)
from checks import check_all
from registry import KINDS, sequence
from shell import Fault, Shell
from world import World


@dataclasses.dataclass
class Failure:
    steps: list  # up to the one that failed
    fault: Fault
    script: str

    @property
    def signature(self):
        return self.steps[-1][0] if self.steps else "start", self.fault.rule


def execute(drawn, verbose=False):
    """Runs the steps on a new cluster. Returns a Failure, or None."""
    done = []
    with Shell() as shell:
        try:
            world = World(shell)
            for name, arguments in drawn:
                began = time.monotonic()
                done.append((name, arguments))
                shell.transcript.append(f"\n# {name}")
                KINDS[name].function(world, **arguments)
                check_all(world)
                if verbose:
                    print(f"{time.monotonic() - began:6.2f} s {name} {arguments!r:.150}")
        except (Fault, grpc.RpcError) as error:
            fault = error if isinstance(error, Fault) else Fault("a read fails", error.details())
            failures.capture_stacks()
            for file in shell.home.glob("*.err"):
                failures.keep_log(file)
            logs = "".join(f"\nstore {n}: {text}" for n in (1, 2, 3)
                           for file in shell.home.glob(f"store{n}.err")
                           for text in file.read_text(errors="replace").splitlines()[-5:])
            comment = "\n# ".join(f"\nFAULT: {fault}{logs}".split("\n"))
            return Failure(done, fault, f"{shell.script()}{comment}\nkvctl export -\n")
    return None


def shrink(failure, seconds):
    """Removes ever smaller blocks of steps while the same check fails (delta debugging)."""
    end = time.monotonic() + seconds
    size = len(failure.steps) - 1
    while size >= 1:
        first = 0
        while first < len(failure.steps) - 1 and time.monotonic() < end:
            last = min(first + size, len(failure.steps) - 1)
            smaller = execute(failure.steps[:first] + failure.steps[last:])
            if smaller and smaller.signature == failure.signature:
                failure = smaller
            else:
                first = last
        size = min(size // 2, len(failure.steps) - 1)
    return failure


def parse_options():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument("--seeds", type=int, default=1, help="the number of sequences")
    parser.add_argument("--minutes", type=float, help="instead of --seeds: run for so long")
    parser.add_argument("--steps", type=int, default=100, help="the length of a sequence")
    parser.add_argument("--shrink-s", type=float, default=300, help="time to shrink a failure")
    parser.add_argument("--keep-going", action="store_true",
                        help="after a failure, continue without the kind of step that failed")
    parser.add_argument("--scripts", type=pathlib.Path, metavar="DIRECTORY",
                        help="write the scripts of failures there instead of printing them")
    parser.add_argument("--verbose", action="store_true", help="print each step")
    return parser.parse_args()


def main():
    options = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the stores are stopped
    end = time.monotonic() + 60 * (options.minutes or 0)
    excluded, passed, failed = set(), 0, 0
    for seed in itertools.count(options.first):
        if time.monotonic() > end if options.minutes else passed + failed == options.seeds:
            break
        began, drawn = time.monotonic(), sequence(seed, options.steps, excluded)
        failure = execute(drawn, options.verbose)
        if not failure:
            passed += 1
            print(f"seed {seed}: {len(drawn)} steps in {time.monotonic() - began:.0f} s")
            continue
        failed += 1
        print(f"seed {seed}: FAULT at step {len(failure.steps)}, {failure.signature[0]}: "
              f"{failure.fault}")
        failure = shrink(failure, options.shrink_s)
        if options.scripts:
            options.scripts.mkdir(parents=True, exist_ok=True)
            (options.scripts / f"seed-{seed}.sh").write_text(failure.script)
        else:
            print(failure.script)
        if not options.keep_going:
            break
        excluded.add(failure.signature[0])
    print(f"sequences: {passed} clean, {failed} with a fault")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
