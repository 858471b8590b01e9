#!/usr/bin/env bash
# Cross-compiles kvd for arm64 against Debian 13's libraries, in .build/arm64. Under qemu-user it then runs the unit tests, and
# a put, a get and a built-in job. Needs root, and a free port in $PORT.
#
# Not run: tests that start worker processes or install a seccomp filter, which qemu-user does not support; tests with several
# stores; and the long runs of the simulator.
set -euo pipefail
cd "$(dirname "$0")/../.."
source tests/tools/steps.sh
deploy/install-packages.sh arm64
sysroot=$PWD/.build/arm64-root
if [ ! -e "$sysroot/done" ]; then
  rm -rf "$sysroot"
  mkdir -p "$sysroot"
  libraries=$(deploy/install-packages.sh --list test | grep -e '-dev$' | grep -ve ^golang -e ^dpkg | paste -sd ,)
  mmdebstrap --quiet --variant=extract --architectures=arm64 --include="$libraries,libstdc++-14-dev" trixie "$sysroot"
  # Absolute links would lead to this machine's libraries.
  find "$sysroot"/usr/lib -type l -lname '/*' -printf '%l %p\n' |
    while read -r target link; do ln -sfn "$sysroot$target" "$link"; done
  find "$sysroot"/usr/{lib,share} -name '*.cmake' -exec sed -i -E "s|([\";])/usr\\b|\\1$sysroot/usr|g" {} +
  # gRPC's package file requires these programs, which the build does not run.
  mkdir -p "$sysroot/usr/bin"
  ln -sf /usr/bin/grpc_*_plugin "$sysroot/usr/bin"
  touch "$sysroot/done"
fi

build=.build/arm64
cmake --preset tests -B $build --toolchain "$PWD/tests/builds/arm64.cmake" >/dev/null
cmake --build $build --target kvd kvctl kvd-worker {check,client,etcd,mapreduce,proto,raft,server,shardctrler,sim}_tests
run_ctest $build -j "$(nproc)" -L unit -E '_seed|^fuzz_|^worker_|^job_runner_guests'

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
for program in kvd kvctl; do
  printf '#!/bin/bash\nexec qemu-aarch64 -L %q %q "$@"\n' "$sysroot" "$PWD/$build/bin/$program" >"$work/$program"
  chmod +x "$work/$program"
done
. tests/install/store.sh
start_store "$work"
kvctl() { "$work/kvctl" --connect "127.0.0.1:$PORT" --timeout-ms 120000 "$@"; }
kvctl put text/1 'to be or not to be'
[ "$(kvctl get text/1)" = 'to be or not to be' ]
kvctl job run word-count --input prefix:text/ --output prefix:count/
[ "$(kvctl get count/be)" = 2 ]
