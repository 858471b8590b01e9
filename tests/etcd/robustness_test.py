"""Clients and watches under kills, pauses, cuts and leader moves, and the test of their checker.

  robustness_test.py [--rounds N] [--seeds N] [--first SEED]

Each seed has new stores. A round has eight faults and takes about 30 s.
"""
import argparse
import tempfile

import cluster
import go_programs
import links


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
                go_programs.run_on(tested, program, "-test.v", "-seed", seed,
                                   "-rounds", options.rounds)


if __name__ == "__main__":
    main()
