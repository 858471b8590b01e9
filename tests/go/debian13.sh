#!/usr/bin/env bash
# Vets and compiles the Go client's tests in a minimal Debian 13 root, without a network, and runs them on the
# programs of tests/run.sh. Needs root.
set -euo pipefail
cd "$(dirname "$0")/../.."
source tests/tools/steps.sh
command -v debootstrap >/dev/null || deploy/install-packages.sh machines
root=$PWD/.build/go-debian13
minimal_debian trixie "$root"
cp -L /etc/hosts /etc/resolv.conf "$root/etc"
chroot "$root" sh -ec 'apt-get update -qq
  apt-get install -qqy --no-install-recommends golang-go golang-google-grpc-dev golang-google-protobuf-dev' >/dev/null
rm -rf "${root:?}/src"
mkdir "$root/src"
cp -r client/go tests/go/driver "$root/src"
unshare --net --pid --fork --kill-child --mount-proc="$root/proc" \
  env -i HOME=/root PATH=/usr/sbin:/usr/bin chroot "$root" bash -ec '
  go version
  cd /src/go
  ./debian-go.sh vet ./...
  ./debian-go.sh test -c -o /src/ ./...
  cd ../driver
  ../go/debian-go.sh vet .
  ../go/debian-go.sh build -o /src/conformance_driver .'
for program in "$root"/src/*.test; do
  KVD_BIN=${KVD_BIN:-$PWD/.build/tests/bin} "$program"
done
