#!/usr/bin/env bash
# Measures transactions, watches and leases of three kvd stores, and of three etcd members after them: a
# JSON line for each result, on standard output.
#
#   tests/bench/abstractions.sh [--parts transactions,watches,leases] [--targets kvd,etcd] [--seconds S]
#                               [--threads N,...] [--data DIRECTORY] [--port-base PORT] [--build DIRECTORY] [--no-build]
#
# kvd has two groups: one has the keys under a/, the other those under z/. --seconds: of each result [10]; of
# transactions for all kinds of calls together, which take turns. --threads: calls of transactions at a time
# [1,64]. --build: where the programs are, if not in .build/tests.
set -euo pipefail
cd "$(dirname "$0")/../.."
parts=transactions,watches,leases targets=kvd,etcd seconds=10 threads=1,64 data=.build/abstractions port_base=7700 build=1
tree=$PWD/.build/tests
while [ $# -gt 0 ]; do
  case $1 in
    --parts) parts=$2; shift ;;
    --targets) targets=$2; shift ;;
    --seconds) seconds=$2; shift ;;
    --threads) threads=$2; shift ;;
    --data) data=$2; shift ;;
    --port-base) port_base=$2; shift ;;
    --build) tree=$2 build=0; shift ;;
    --no-build) build=0 ;;
    --help | -h) sed -n '2,10s/^# \{0,1\}//p' "$0"; exit 0 ;;
    *) echo "$0: unknown argument $1; see --help" >&2; exit 2 ;;
  esac
  shift
done
for list in "$seconds" "$threads" "$port_base"; do
  [[ $list =~ ^[1-9][0-9]*(,[1-9][0-9]*)*$ ]] || { echo "$0: $list is no list of whole numbers above 0" >&2; exit 2; }
done
if [ $build = 1 ]; then
  deploy/install-packages.sh bench >&2
  cmake --preset tests >/dev/null
  cmake --build --preset tests --target kvd kvctl transaction_bench watch_bench lease_bench >&2
fi
programs=$PWD/.build/tests/tests/bench
rm -rf "$data"
mkdir -p "$data"
data=$(cd "$data" && pwd)
# shellcheck disable=SC2034 # for the scripts that follow
bin=$tree/bin
# shellcheck source=/dev/null
. tests/bench/cluster.sh
# shellcheck source=/dev/null
. tests/bench/etcd_cluster.sh
cleanup() {
  stop_kvd KILL
  stop_etcd
  rm -rf "$data"
}
trap cleanup EXIT

two_groups() { [ "$(kvd_ctl group list | awk '$2 == "serving" && split($3, stores, ",") == 3' | wc -l)" = 3 ]; }
begin_kvd() {
  kvd_flags+=(--cores 3) # there is a group for every four cores of all stores together
  start_three_kvd
  await 60 two_groups
  for setting in auto-split auto-merge auto-balance; do kvd_ctl setting set $setting 0 >/dev/null; done
  kvd_ctl shard split m >/dev/null
  kvd_ctl shard scatter >/dev/null
}
begin_etcd() {
  for i in 1 2 3; do start_etcd $i; done
  await 60 etcd_healthy
}
measure() { # target, program, its arguments
  local pids=("${kvd_pids[@]}") addresses
  addresses=$("$1_addresses")
  [ "$1" = etcd ] && pids=("${etcd_pids[@]}")
  "$programs/$2" --target "$1" --connect "$addresses" --pids "$(join "${pids[@]}")" "${@:3}"
}

for target in ${targets//,/ }; do
  "begin_$target"
  for part in ${parts//,/ }; do
    case $part in
      transactions) for n in ${threads//,/ }; do measure "$target" transaction_bench --threads "$n" --seconds "$seconds"; done ;;
      watches)
        measure "$target" watch_bench --watchers 1 --rate 200 --seconds "$seconds"
        measure "$target" watch_bench --watchers 100 --rate 200 --seconds "$seconds"
        measure "$target" watch_bench --watchers 10000 --rate 5 --seconds "$seconds"
        ;;
      leases) measure "$target" lease_bench --seconds "$seconds" ;;
      *) echo "$0: --parts $part is not one of: transactions, watches, leases" >&2; exit 2 ;;
    esac
  done
  "stop_$target"
done
