# shellcheck shell=bash
# One store for a test script that sources this file. `Cluster` (tests/operations/stores.py) runs it on
# 127.0.0.1:$PORT, and removes it when the script exits.

# start_store PROGRAMS: starts the kvd of that directory, and waits until it serves. Sets $store_data to its data directory.
start_store() {
  local tests
  tests=$(dirname "${BASH_SOURCE[0]}")/..
  coproc store { KVD_BIN=$1 PYTHONPATH=$tests/released exec python3 -B "$tests/operations/stores.py" "$PORT"; }
  # shellcheck disable=SC2034  # for the caller
  read -r store_data <&"${store[0]}"
}

# Sends SIGTERM, and fails unless the store exits with code 0. Its data directory remains.
stop_store() {
  echo >&"${store[1]}"
  read -r <&"${store[0]}"
}
