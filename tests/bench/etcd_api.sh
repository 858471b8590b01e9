#!/usr/bin/env bash
# Measures etcd's API of three kvd stores beside three etcd members. See --help, and docs/internals/testing/benchmarks.md.
# It uses the programs in $KVD_BIN and $KVBENCH, or builds them.
set -euo pipefail
cd "$(dirname "$0")/../.."
if [ -z "${KVD_BIN:-}" ] && [ "${1:-}" != --help ]; then
  deploy/install-packages.sh bench >&2
  cmake --preset tests >/dev/null
  cmake --build --preset tests --target kvd kvctl kvbench >&2
fi
export KVD_BIN=${KVD_BIN:-$PWD/.build/tests/bin} KVBENCH=${KVBENCH:-$PWD/.build/tests/tests/bench/kvbench}
PYTHONPATH=tests/etcd:tests/operations:tests/released exec /usr/bin/python3 -B tests/bench/etcd_api.py "$@"
