"""The same random requests go to etcd 3.5 and to three stores, which must respond alike.

  differential_test.py [--requests N] [--seeds N] [--first SEED] [--parallel N]

Each seed has new servers. Its --requests are divided among --keyspaces, which run at the same time.
A twentieth as many then go to the JSON gateways of servers with authentication.
"""
import argparse
import concurrent.futures
import tempfile

import cluster
import gateway_differential
import go_programs


def run_seed(program, seed, options):
    # Several members of etcd 3.4.23 diverge: a transaction that one member refuses for the revision
    # of a read is applied by the others, which skip the reads.
    def compare(number, keyspace):
        # Go reduces a seed modulo 2**31 - 1, so a keyspace's offset must be less than that.
        with cluster.Members(1, program=options.etcd) as reference:
            go_programs.run_on(keyspace, program, "-reference", reference.endpoint(),
                               "-seed", seed + (number << 28), "-differences", options.differences,
                               "-key-bytes", 4090 - len(f"k{number}:" if number else ""),
                               "-requests", options.requests // len(keyspaces))

    def under_test(**more):
        return (cluster.Members(1, program=options.etcd, **more) if cluster.ON_ETCD else
                cluster.Stores(3, **more))
    with under_test() as tested, concurrent.futures.ThreadPoolExecutor(options.keyspaces) as pool:
        keyspaces = cluster.keyspaces_of(tested, options.keyspaces)
        list(pool.map(compare, range(len(keyspaces)), keyspaces))
    with cluster.Members(1, program=options.etcd, tls=True) as reference, \
            under_test(tls=True) as tested:
        gateway_differential.compare(reference, tested, seed, max(options.requests // 20, 400))


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    for name, default in dict(requests=8000, seeds=1, first=1, parallel=1, differences=1,
                              keyspaces=2).items():
        parser.add_argument(f"--{name}", type=int, default=default)
    options = parser.parse_args()
    options.etcd = cluster.etcd_3_5()
    with tempfile.TemporaryDirectory() as directory, \
            concurrent.futures.ThreadPoolExecutor(options.parallel) as pool:
        program = go_programs.build("differential", directory)
        seeds = range(options.first, options.first + options.seeds)
        list(pool.map(lambda seed: run_seed(program, seed, options), seeds))
    print(f"{options.seeds * options.requests} requests without a difference")


if __name__ == "__main__":
    main()
