#!/usr/bin/env bash
# Makes symbols-kvd-VERSION-ARCH.tar.gz from a finished build, and prints its path. It has the debug information of the
# programs by their build IDs, and fits both the archive and the Debian packages. Debuggers look for it in /usr/lib/debug.
#
#   deploy/build-symbols.sh BUILD_DIRECTORY OUTPUT_DIRECTORY
set -euo pipefail
[ $# = 2 ] || { sed -n '2,5s/^# \{0,1\}//p' "$0" >&2; exit 2; }
build=$1 output=$2
umask 022
file=$output/symbols-kvd-$("$build/bin/kvd" --version | cut -d ' ' -f 2)-$(uname -m).tar.gz
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
for program in kvd kvctl kvd-worker; do
  id=$(readelf --notes "$build/bin/$program" | sed -n 's/.*Build ID: //p')
  [ -n "$id" ] || { echo "$0: $build/bin/$program has no build ID" >&2; exit 1; }
  mkdir -p "$stage/.build-id/${id:0:2}"
  objcopy --only-keep-debug "$build/bin/$program" "$stage/.build-id/${id:0:2}/${id:2}.debug"
done
mkdir -p "$output"
tar -C "$stage" --sort=name --owner=0 --group=0 --numeric-owner -c .build-id | gzip -n >"$file"
echo "$file"
