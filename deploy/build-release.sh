#!/usr/bin/env bash
# Installs what is missing, builds the fastest programs, and makes all artifacts of a release: the archive, the Debian packages,
# their symbols, the Helm chart, and SHA256SUMS. Takes about an hour on two cores of 2 GHz.
#
#   deploy/build-release.sh [OUTPUT_DIRECTORY]      by default .build/release/packages; earlier artifacts in it are replaced
set -euo pipefail
case "${1:-}" in -*) sed -n '2,6s/^# \{0,1\}//p' "$0"; [ "$1" = --help ] || [ "$1" = -h ] || exit 2; exit 0 ;; esac
source=$(cd "$(dirname "$0")/.." && pwd)
output=$(realpath -m "${1:-$source/.build/release/packages}")
cd "$source"
umask 022
deploy/install-packages.sh release
build=.build/dist

cmake --preset dist -DKVD_PROFILE=generate >/dev/null
cmake --build --preset dist --target kvd kvctl kvd-worker
find $build -name '*.gcda' -delete
deploy/train.sh $build/bin/kvd
cmake --preset dist -DKVD_PROFILE=use >/dev/null
cmake --build --preset dist

stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
cpack --config $build/CPackConfig.cmake -B "$stage" >/dev/null
rm -r "$stage/_CPack_Packages"
deploy/build-archive.sh $build "$stage" >/dev/null
deploy/build-symbols.sh $build "$stage" >/dev/null
version=$($build/bin/kvd --version | cut -d ' ' -f 2)
tar -C deploy --sort=name --owner=0 --group=0 --transform 's,^helm,kvd,' -czf "$stage/kvd-$version.tgz" helm

mkdir -p "$output"
rm -f "$output"/{kvd,kvctl,libkvd-dev}_*.deb "$output"/kvd-*-linux-*.tar.gz "$output"/kvd-*.tgz "$output"/symbols-kvd-*.tar.gz
cp "$stage"/* "$output"
(cd "$stage" && sha256sum -- *) | tee "$output/SHA256SUMS"
