#!/usr/bin/env bash
# Compares the tuples of all clients with npm's fdb-tuple. Arguments go to pytest.
set -euo pipefail
cd "$(dirname "$0")"
command -v npm >/dev/null || { echo "skipped: npm is not installed"; exit 77; }
build=$(realpath ../../.build)
export NODE_PATH=$build/fdb-tuple/node_modules KVD_BIN=$build/tests/bin
[ -d "$NODE_PATH/fdb-tuple" ] ||
  npm install --prefix "$build/fdb-tuple" --no-audit --no-fund --ignore-scripts fdb-tuple@1.0.0
exec /usr/bin/python3 -B -m pytest tuple_differential.py "$@"
