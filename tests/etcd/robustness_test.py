"""Clients and watches under kills, pauses, cuts and leader moves, and the test of their checker.

  robustness_test.py [--rounds N] [--seeds N] [--first SEED]

Each seed has new stores with three keyspaces. A round has eight faults and takes about 30 s.
"""
import argparse
import concurrent.futures
import tempfile
import threading

import cluster
import go_programs
import links


def run_seed(tested, program, seed, rounds):
    """The program of one keyspace causes the faults."""
    others = cluster.keyspaces_of(tested, 3)
    target = others.pop(seed % len(others))
    tested.faults_over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        runs = [pool.submit(go_programs.run_on, other, program, "-test.v", "-test.run=UnderFaults",
                            "-seed", seed + (n << 32), "-rounds", 0)
                for n, other in enumerate(others, 1)]
        try:
            go_programs.run_on(target, program, "-test.v", "-seed", seed, "-rounds", rounds)
        finally:
            tested.faults_over.set()
        for run in runs:
            run.result()


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    for name in ("rounds", "seeds", "first"):
        parser.add_argument(f"--{name}", type=int, default=1)
    options = parser.parse_args()
    links.enter_namespace()
    with tempfile.TemporaryDirectory() as directory:
        program = go_programs.build("robustness", directory)
        for seed in range(options.first, options.first + options.seeds):
            with cluster.tested(3, progress_ms=200) as tested:
                links.prepare(tested)
                run_seed(tested, program, seed, options.rounds)


if __name__ == "__main__":
    main()
