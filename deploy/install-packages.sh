#!/usr/bin/env bash
# Installs the packages that kvd needs on Debian 12 or 13, if any is missing. On another system it lists them, and succeeds.
#
#   deploy/install-packages.sh [--list] build|release|test|lint|bench|mrmpi|postgres|patroni|machines|arm64|sanitizers
#
#   build                  what a release build and the quick start need
#   release                that, and the tools that make the archive and the packages
#   test                   that, and what the tests need
#   lint                   what tests/lint.sh needs, alone
#   bench                  as test, and the peers to compare with
#   mrmpi, postgres        a peer of jobs each, alone
#   patroni                what tests/long.sh patroni needs, alone
#   machines               what the steps of tests/long.sh with minimal Debian roots need, alone
#   arm64                  as test, and a cross compiler and an emulator
#   sanitizers             as test, and clang's sanitizers and coverage tools
#
# GCC 16, CMake 4.4 and Node.js 26 are not among them: the groups that build kvd fail without these tools.
# Servers among them (prometheus, etcd, redis, postgresql, patroni, nginx) are wanted as programs: none is started as a service.
set -euo pipefail
build=(binutils libc6-dev ninja-build pkg-config ccache libgrpc++-dev libgrpc-dev protobuf-compiler-grpc
  protobuf-compiler libprotobuf-dev librocksdb-dev libabsl-dev prometheus-cpp-dev libcli11-dev
  libspdlog-dev libisal-dev libedit-dev libzstd-dev liblz4-dev libxxhash-dev
  libsimdjson-dev libpg-query-dev tzdata libsnappy-dev libbz2-dev zlib1g-dev libssl-dev libre2-dev libc-ares-dev libjemalloc-dev libgflags-dev libboost-dev
  libgoogle-perftools-dev
  libcurl4-openssl-dev libexpat1-dev liblua5.4-dev liblzma-dev nlohmann-json3-dev wamerican procps curl)
release=(dpkg-dev file patchelf)
# libhttp-parser2.9 is for the programs of released versions.
tests=(libhttp-parser2.9 libgtest-dev libgmock-dev libbenchmark-dev mold python3 python3-grpcio python3-protobuf git prometheus
  xz-utils zstd iproute2 nftables iptables strace elfutils google-perftools e2fsprogs mount util-linux openssl jq
  etcd-server etcd-client golang-go golang-google-grpc-dev golang-google-protobuf-dev golang-etcd-server-dev python3-etcd3
  python3-pytest python3-build python3-setuptools python3-wheel python3-venv python3-pandas python3-gevent
  chromium-headless-shell chromium-driver python3-selenium postgresql python3-psycopg2 nginx)
lint=(git clang-format clang-tidy-22 shellcheck flake8 mypy python3-pytest golang-go protobuf-compiler libprotobuf-dev python3-protobuf)
bench=(redis-server redis-tools golang-mongodb-mongo-driver-dev linux-perf)
mrmpi=(g++ libmrmpi-dev libopenmpi-dev openmpi-bin)
postgres=(postgresql)
patroni=(postgresql patroni python3-etcd)
sanitizers=(clang-22 libclang-rt-22-dev llvm-22)
list=0
[ "${1:-}" != --list ] || { list=1; shift; }
case "${1:-}" in
  build) wanted=("${build[@]}") ;;
  release) wanted=("${build[@]}" "${release[@]}") ;;
  test) wanted=("${build[@]}" "${release[@]}" "${tests[@]}") ;;
  lint) wanted=("${lint[@]}") ;;
  bench) wanted=("${build[@]}" "${release[@]}" "${tests[@]}" "${bench[@]}") ;;
  mrmpi) wanted=("${mrmpi[@]}") ;;
  postgres) wanted=("${postgres[@]}") ;;
  patroni) wanted=("${patroni[@]}") ;;
  machines) wanted=(buildah debootstrap systemd-container python3-yaml) ;;
  arm64) wanted=("${build[@]}" "${release[@]}" "${tests[@]}" clang-22 lld-22 llvm-22 mmdebstrap qemu-user) ;;
  sanitizers) wanted=("${build[@]}" "${release[@]}" "${tests[@]}" "${sanitizers[@]}") ;;
  *) echo "usage: $0 [--list] build|release|test|lint|bench|mrmpi|postgres|patroni|machines|arm64|sanitizers" >&2; exit 2 ;;
esac
[ $list = 0 ] || { printf '%s\n' "${wanted[@]}"; exit 0; }
case $1 in build | release | test | bench | arm64 | sanitizers) "$(dirname "$0")/check-toolchain.sh" ;; esac
system=$(sed -nE 's/^(ID|VERSION_ID)="?([^"]*)"?$/\2/p' /etc/os-release 2>/dev/null | sort -r | xargs) || true
if [ "$system" != "debian 12" ] && [ "$system" != "debian 13" ]; then
  cat >&2 <<END
$0: nothing is installed on this system (${system:-unknown}), only on Debian 12 and 13. kvd needs:
  tools      GCC 16, CMake 4.4, Node.js 26, or later versions; Ninja, protoc with gRPC's C++ plugin
  libraries  gRPC 1.51, Protobuf 3.21, Abseil 20220623, RocksDB 7.8, OpenSSL 3, prometheus-cpp 1.0, or later versions;
             Boost 1.74 (headers), bzip2, CLI11, Expat, ISA-L, libcurl 7.88, libedit, libpg_query 15, Lua 5.4 (static),
             LZ4, nlohmann-json, RE2, simdjson, spdlog, xxHash, xz, zlib, zstd, and static glibc and libstdc++;
             jemalloc and gperftools are optional
Debian's names for "$1": ${wanted[*]}
END
  exit 0
fi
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
show_progress() {
  local line count=0
  while read -r line; do
    case $line in
      *" newly installed"*) echo "With their dependencies: $line" ;;
      Unpacking*) ((++count % 50)) || echo "$count packages are unpacked" ;;
    esac
  done
}
# What Debian asks before a package starts a service. One that is there already is the machine's own.
policy=/usr/sbin/policy-rc.d
if [ ! -e $policy ]; then
  printf '#!/bin/sh\nexit 101\n' | "${as_root[@]}" tee $policy >/dev/null
  "${as_root[@]}" chmod +x $policy
  trap '"${as_root[@]}" rm -f $policy' EXIT
fi
if ! { "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get update &&
       "${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends "${missing[@]}"; } 2>&1 |
  tee "$log" | show_progress; then
  tail -n 15 "$log" >&2
  echo "$0: could not install the packages; the whole log is $log" >&2
  exit 1
fi
rm -f "$log"
# Nor at the next boot.
for package in "${missing[@]}"; do
  case $package in
    prometheus | redis-server | patroni | postgresql) unit=$package ;;
    etcd-server) unit=etcd ;;
    *) continue ;;
  esac
  command -v systemctl >/dev/null || continue
  "${as_root[@]}" systemctl --quiet disable "$unit" 2>/dev/null || echo "$0: could not disable the service $unit" >&2
done
