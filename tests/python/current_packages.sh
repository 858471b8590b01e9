#!/usr/bin/env bash
# Runs the tests of the Python client with conda-forge's current packages. Arguments go to pytest.
set -euo pipefail
cd "$(dirname "$0")"
command -v micromamba >/dev/null || { echo "skipped: micromamba is not installed"; exit 77; }
build=$(realpath ../../.build)
[ -x "$build/python/bin/python" ] || micromamba create -q -y -p "$build/python" -c conda-forge \
  python grpcio protobuf pandas gevent pytest python-build setuptools wheel pip
"$build/python/bin/python" -m pip list --disable-pip-version-check | grep -E '^(grpcio|protobuf|pandas) '
KVD_BIN=$build/tests/bin exec "$build/python/bin/python" -B -m pytest "$@"
