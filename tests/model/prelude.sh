#!/usr/bin/env bash
# Starts three stores with TLS, authentication, etcd's API and several groups, and defines the
# functions that the steps use. KVD_BIN is the directory of the programs, SDK_SHELL the program
# sdk_shell. Optional: PORTS, eight free ports whose successors are free too, and WORK, an empty directory.
PATH=${KVD_BIN:?}:$PATH
read -ra port <<<"${PORTS:-27510 27520 27530 27540 27550 27560 27570 27580}"
cd "${WORK:-$(mktemp -d)}" || exit
unset KVD_USER KVD_PASSWORD_FILE "${!ETCD@}" {http,https,all,grpc}_proxy {HTTP,HTTPS,ALL}_PROXY
export KVD_SMALL_BUDGETS=1 KVD_TLS_DIR=$PWD/certs/user-admin
export KVCTL_CONNECT=127.0.0.1:${port[0]},127.0.0.1:${port[1]},127.0.0.1:${port[2]}
declare -A pid
trap 'kill -KILL "${pid[@]}" 2>/dev/null; rm -f ./*.hold' EXIT

# spawn NAME COMMAND...: runs a program in the background, with its output in NAME.out and NAME.err.
# env does not call the function kvctl, so its timeout is added here.
spawn() {
  [[ $2 != kvctl || $3 == --timeout-ms ]] || set -- "$1" kvctl --timeout-ms 30000 "${@:3}"
  env --default-signal=INT "${@:2}" >"$1.out" 2>"$1.err" </dev/null 7>&- 8<&- & pid[$1]=$!
}
# finish NAME [SIGNAL]: waits for that program, and returns its exit code.
finish() {
  local process=${pid[$1]}
  [ -z "${2:-}" ] || kill "-$2" "$process"
  unset "pid[$1]"
  wait "$process"
}
running() { kill -0 "${pid[$1]}" 2>/dev/null; }
await() { until eval "$1"; do sleep 0.2; done; }
as() { KVD_TLS_DIR=$PWD/certs/user-$1 "${@:2}"; }
kvctl() { command kvctl --timeout-ms 30000 "$@"; }

# etcd N ARGUMENT...: etcdctl at store N. etcd_flags N sets its flags in the array `flags`.
etcd_flags() {
  flags=(--endpoints "127.0.0.1:${port[$1 + 2]}" --dial-timeout 30s --command-timeout 30s
    --cacert "$KVD_TLS_DIR/ca.crt" --cert "$KVD_TLS_DIR/tls.crt" --key "$KVD_TLS_DIR/tls.key")
}
etcd() { etcd_flags "$1" && etcdctl "${flags[@]}" "${@:2}"; }

# sdk WORD...: one command of sdk_shell, which keeps its client, locks and watch between commands.
sdk() {
  local reply IFS=$'\t'
  echo "$*" >&7 && read -r reply <&8 && echo "$reply" && [[ $reply != error* ]]
}
start_sdk() {
  rm -f to-sdk from-sdk && mkfifo to-sdk from-sdk
  "${SDK_SHELL:?}" "$KVCTL_CONNECT" <to-sdk >from-sdk 2>sdk.err & pid[sdk]=$!
  exec 7>to-sdk 8<from-sdk
}

start_store() {
  local disk=${SDK_SHELL%/*}/../cluster/libkvd_failing_disk.so
  spawn "store$1" env FAILING_DISK_FILE="$PWD/disk-fault" LD_PRELOAD="$disk ${LD_PRELOAD:-}" \
    kvd --data-dir "store$1" --listen "127.0.0.1:${port[$1 - 1]}" --join "$KVCTL_CONNECT" \
    --etcd-listen "127.0.0.1:${port[$1 + 2]}" --tls-dir certs/store-127.0.0.1 --join-by-certificate \
    --cores 4 --loops "$1" --write-buffer-mb 1 --block-cache-mb 1 --row-cache-mb 1 --log-keep-mb 1 \
    --disk-reserve-mb 96 --pipe-program python3=/usr/bin/python3 \
    --backup-target "file://$PWD/shared" --backup-key-file backup.keys
}
await_store() {
  await "KVCTL_CONNECT=127.0.0.1:${port[$1 - 1]} kvctl auth status &>/dev/null"
  await "etcd $1 get probe &>/dev/null"
}
# at_standby COMMAND...: runs kvctl against a second cluster of one store, which start_standby starts once.
at_standby() { KVCTL_CONNECT=127.0.0.1:${port[6]} "$@"; }
start_standby() {
  [ -z "${pid[standby]:-}" ] || return 0
  spawn standby kvd --data-dir standby --listen "127.0.0.1:${port[6]}" --etcd-listen "127.0.0.1:${port[7]}" \
    --tls-dir certs/store-127.0.0.1 --cores 4 --loops 1 --write-buffer-mb 1 --block-cache-mb 1 --disk-reserve-mb 96
  await 'at_standby kvctl standby status &>/dev/null'
}
# http_api USER STORE METHOD JSON
http_api() {
  curl -sS --max-time 30 --cacert "certs/user-$1/ca.crt" --cert "certs/user-$1/tls.crt" --key "certs/user-$1/tls.key" \
    "https://127.0.0.1:$((port[$2 - 1] + 1))/api/v1/$3" -d "$4"
}
# The id of the shard that begins at a key.
shard_at() {
  kvctl -o json shard list | jq -er --arg key "$1" '.shards[] | select(.start == ($key | @base64)) | .shard_id'
}
# data_group N: the id of one of the groups that may own any shard.
data_group() {
  local etcd
  etcd=$(kvctl -o json etcd keyspace list | jq -c '[.keyspaces[].keyspace.group_id]')
  kvctl -o json group list | jq -r --argjson etcd "$etcd" --argjson n "$1" \
    '[.groups[].group.group_id] - ["1"] - $etcd | .[$n % length]'
}
at_rest() { kvctl -o json op list | jq -e '(.operations // []) == []' >/dev/null; }
replicated() { [ "$(kvctl group list | grep -c 'serving  *[123],[123],[123]')" -ge 5 ]; }
restorable() { kvctl -o json backup status | jq -r '.schedules[0].restorable'; }
has_state() { kvctl -o json job show "$1" | jq -e --arg state "$2" '.state == $state' >/dev/null; }

start_cluster() {
  local n key
  mkdir shared && openssl rand -hex 32 >backup.keys || return
  KVD_TLS_DIR='' kvctl cert ca certs &&
    KVD_TLS_DIR='' kvctl cert issue certs --stores 127.0.0.1 --users admin,alice,bob,dave &&
    kvd --found --data-dir store1 --tls-dir certs/store-127.0.0.1 || return
  # Stores get their IDs in the order in which they join, and the steps use both numbers alike.
  for n in 1 2 3; do
    start_store $n
    await "kvctl store list 2>/dev/null | grep ':${port[n - 1]} ' >/dev/null"
  done
  for n in 1 2 3; do await_store $n; done
  kvctl setting set auto-merge 0 && kvctl auth enable || return
  await 'replicated && at_rest'
  n=0
  for key in a/k2 b/ c/ t/2; do
    await "kvctl shard split $key || shard_at $key"
    await "kvctl shard move \$(shard_at $key) $(data_group $((n++))) 2>&1 | grep -qE 'done|already'"
  done
  kvctl etcd keyspace create tenant && kvctl role grant tenant read,write .etcd/tenant: &&
    kvctl user add dave --roles tenant --etcd-keyspace tenant || return
  kvctl user add alice && kvctl user add bob && start_sdk
}
