#!/usr/bin/env bash
# Runs the model test on the programs in $KVD_BIN, by default those of tests/run.sh.
#
#   tests/model/run.sh [--released COMMIT] [OPTION ...]      --help lists the options
#
# With --released, it runs on the programs and the client library of that released version.
set -euo pipefail
tests=$(cd "$(dirname "$0")/.." && pwd)
KVD_BIN=$(realpath "${KVD_BIN:-$tests/../.build/tests/bin}")
export KVD_BIN SDK_SHELL=$KVD_BIN/../tests/model/sdk_shell PYTHONPATH=$tests/operations:$tests/released
if [ "${1:-}" = --released ]; then
  KVD_BIN=$(mktemp -d)
  trap 'rm -rf "$KVD_BIN"' EXIT
  "$tests/released/programs.sh" "$2" "$KVD_BIN"
  export LD_LIBRARY_PATH=$KVD_BIN
  shift 2
fi
# Debian's Python has gRPC; another one on the PATH may not.
/usr/bin/python3 -B -u "$tests/model/run.py" "$@"
