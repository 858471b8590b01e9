# Three etcd members on loopback, for the scripts beside this one, which source it after cluster.sh.
#
# Wants what cluster.sh wants. Members listen on port_base + 100 and above. Gives: etcd_pids, and the functions below.
# shellcheck shell=bash
# shellcheck disable=SC2154 # the script that sources it sets them
etcd_pids=()

etcd_port() { echo $((port_base + 100 + $1)); }
peer_url() { echo "http://127.0.0.1:$((port_base + 110 + $1))"; }
start_etcd() { # member
  local url
  url=http://127.0.0.1:$(etcd_port "$1")
  etcd --name "m$1" --data-dir "$data/etcd$1" --log-level error --initial-cluster-token "kvd-bench-$port_base" \
    --listen-client-urls "$url" --advertise-client-urls "$url" \
    --listen-peer-urls "$(peer_url "$1")" --initial-advertise-peer-urls "$(peer_url "$1")" \
    --initial-cluster "m1=$(peer_url 1),m2=$(peer_url 2),m3=$(peer_url 3)" >>"$data/etcd$1.log" 2>&1 &
  etcd_pids[$1]=$!
}
etcd_healthy() { local i; for i in 1 2 3; do curl -fs "http://127.0.0.1:$(etcd_port $i)/health" | grep -q true || return 1; done; }
etcd_pages() { echo "http://127.0.0.1:$(etcd_port 1)/metrics,http://127.0.0.1:$(etcd_port 2)/metrics,http://127.0.0.1:$(etcd_port 3)/metrics"; }
etcd_leader() {
  local i
  for i in 1 2 3; do
    [ "$(curl -s "http://127.0.0.1:$(etcd_port $i)/metrics" | awk '/^etcd_server_is_leader /{print $2}')" = 1 ] && { echo "$i"; return; }
  done
}
etcd_addresses() { # the leader first: both are asked there
  local l i all=()
  l=$(etcd_leader)
  for i in "$l" 1 2 3; do all+=("127.0.0.1:$(etcd_port "$i")"); done
  join "${all[@]}"
}
stop_etcd() {
  [ ${#etcd_pids[@]} -gt 0 ] || return 0
  kill "${etcd_pids[@]}"; wait "${etcd_pids[@]}" 2>/dev/null || true
  etcd_pids=()
}
