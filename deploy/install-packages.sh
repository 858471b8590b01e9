#!/usr/bin/env bash
# Installs the Debian packages that kvd needs, if any is missing.
#
#   deploy/install-packages.sh build|test|lint|bench|mrmpi|postgres|patroni|node|machines|sanitizers
#
#   build                  what a release build and the quick start need
#   test                   that, and what the tests need
#   lint                   what tests/lint.sh needs, alone
#   bench                  as test, and the peers to compare with
#   mrmpi, postgres, node  a peer of jobs each, or what it runs on, alone
#   patroni                what tests/long.sh patroni needs, alone
#   machines               what tests/long.sh manual needs, alone
#   sanitizers             as test, and clang with its tools
#
# Servers among them (prometheus, etcd, redis, postgresql, patroni) are wanted as programs: none is started as a service.
set -euo pipefail
build=(g++ cmake ninja-build pkg-config ccache libgrpc++-dev libgrpc-dev protobuf-compiler-grpc
  protobuf-compiler libprotobuf-dev librocksdb-dev libabsl-dev prometheus-cpp-dev libcli11-dev
  libspdlog-dev libisal-dev libedit-dev libzstd-dev liblz4-dev libxxhash-dev
  libsimdjson-dev libsnappy-dev libbz2-dev zlib1g-dev libssl-dev libre2-dev libc-ares-dev libjemalloc-dev libgflags-dev libhttp-parser-dev
  libcurl4-openssl-dev liblua5.4-dev liblzma-dev nlohmann-json3-dev libsystemd-dev dpkg-dev file wamerican procps curl)
tests=(libgtest-dev libgmock-dev libbenchmark-dev python3 python3-grpcio python3-protobuf git prometheus
  xz-utils zstd iproute2 nftables iptables strace e2fsprogs mount util-linux openssl jq
  etcd-server etcd-client golang-go golang-etcd-server-dev python3-etcd3)
lint=(git clang-format clang-tidy shellcheck flake8 golang-go)
bench=(redis-server redis-tools)
mrmpi=(g++ libmrmpi-dev libopenmpi-dev openmpi-bin)
postgres=(postgresql-15)
patroni=(postgresql-15 patroni python3-etcd)
node=(nodejs npm)
sanitizers=(clang-14 clang clang-format clang-tidy libclang-rt-14-dev llvm-14)
case "${1:-}" in
  build) wanted=("${build[@]}") ;;
  test) wanted=("${build[@]}" "${tests[@]}") ;;
  lint) wanted=("${lint[@]}") ;;
  bench) wanted=("${build[@]}" "${tests[@]}" "${bench[@]}") ;;
  mrmpi) wanted=("${mrmpi[@]}") ;;
  postgres) wanted=("${postgres[@]}") ;;
  patroni) wanted=("${patroni[@]}") ;;
  node)
    # Node's own package has npm in it, and conflicts with Debian's.
    command -v node >/dev/null && command -v npm >/dev/null && exit 0
    wanted=("${node[@]}")
    ;;
  machines) wanted=(debootstrap systemd-container python3-yaml) ;;
  sanitizers) wanted=("${build[@]}" "${tests[@]}" "${sanitizers[@]}") ;;
  *) echo "usage: $0 build|test|lint|bench|mrmpi|postgres|patroni|node|machines|sanitizers" >&2; exit 2 ;;
esac
missing=()
for package in "${wanted[@]}"; do
  dpkg-query -W -f='${Status}' "$package" 2>/dev/null | grep -q 'install ok installed' || missing+=("$package")
done
[ ${#missing[@]} -gt 0 ] || exit 0
as_root=()
if [ "$(id -u)" != 0 ]; then
  command -v sudo >/dev/null || { echo "$0: need root or sudo to install: ${missing[*]}" >&2; exit 1; }
  as_root=(sudo)
fi
echo "Installing ${#missing[@]} Debian packages: ${missing[*]}"
log=$(mktemp)
# What Debian asks before a package starts a service. One that is there already is the machine's own.
policy=/usr/sbin/policy-rc.d
if [ ! -e $policy ]; then
  printf '#!/bin/sh\nexit 101\n' | "${as_root[@]}" tee $policy >/dev/null
  "${as_root[@]}" chmod +x $policy
  trap '"${as_root[@]}" rm -f $policy' EXIT
fi
if ! { "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get update &&
       "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends "${missing[@]}"; } >"$log" 2>&1; then
  tail -n 15 "$log" >&2
  echo "$0: could not install the packages; the whole log is $log" >&2
  exit 1
fi
rm -f "$log"
# Nor at the next boot.
for package in "${missing[@]}"; do
  case $package in
    prometheus | redis-server | patroni) unit=$package ;;
    etcd-server) unit=etcd ;;
    postgresql-15) unit=postgresql ;;
    *) continue ;;
  esac
  command -v systemctl >/dev/null || continue
  "${as_root[@]}" systemctl --quiet disable "$unit" 2>/dev/null || echo "$0: could not disable the service $unit" >&2
done
