#!/usr/bin/env bash
# Runs one test of this folder on the programs in $KVD_BIN, by default those of tests/run.sh.
#
#   tests/etcd/run.sh NAME [ARGUMENT ...]      runs NAME_test.py
#
# With KVD_TEST_SERVER=etcd, real etcd members stand in for the stores.
set -euo pipefail
tests=$(cd "$(dirname "$0")/.." && pwd)
[ -f "$tests/etcd/${1:-}_test.py" ] || { sed -n '2,6s/^# \{0,1\}//p' "$0" >&2; exit 2; }
export KVD_BIN=${KVD_BIN:-$tests/../.build/tests/bin} PYTHONPATH=$tests/operations:$tests/released
# Debian's Python has the clients; another one on the PATH may not.
exec /usr/bin/python3 -B "$tests/etcd/$1_test.py" "${@:2}"
