"""The same random requests go to one etcd member and to three stores, which must answer alike.

  differential_test.py [--requests N] [--seeds N] [--first SEED] [--parallel N]

Each seed has new servers and sends --requests requests.
"""
import argparse
import concurrent.futures
import tempfile

import cluster
import go_programs


def run_seed(program, seed, options):
    # Several members of etcd 3.4.23 diverge: a transaction that one member refuses for the revision
    # of a read is applied by the others, which skip the reads.
    reference, tested = cluster.Members(1), cluster.tested(1 if cluster.ON_ETCD else 3)
    with reference, tested:
        go_programs.run_on(tested, program, "-reference", reference.endpoint(), "-seed", seed,
                           "-requests", options.requests, "-differences", options.differences,
                           f"-reference-is-3.4={cluster.etcd_is_3_4()}")


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    for name, default in dict(requests=8000, seeds=1, first=1, parallel=1, differences=1).items():
        parser.add_argument(f"--{name}", type=int, default=default)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory, \
            concurrent.futures.ThreadPoolExecutor(options.parallel) as pool:
        program = go_programs.build("differential", directory)
        seeds = range(options.first, options.first + options.seeds)
        list(pool.map(lambda seed: run_seed(program, seed, options), seeds))
    print(f"{options.seeds * options.requests} requests without a difference")


if __name__ == "__main__":
    main()
