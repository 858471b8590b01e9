#!/usr/bin/env bash
# The examples of a release (transactions, watches, leases and recipes) compile with this build's headers. Built with
# the released headers, they work with this build's stores, through the released library and through this build's.
#
#   sdk_test.sh BUILD_DIRECTORY SOURCE_DIRECTORY COMMIT
set -euo pipefail
build=$1 tests=$2/tests/released released=$2/tests/released/$3 commit=$3
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# shellcheck source=tests/install/compiler_cache.sh
. "$2/tests/install/compiler_cache.sh"
absl=(-labsl_status -labsl_statusor -labsl_strings -labsl_cord)

layout() { "$tests/layout.sh" "$work" "$1" "$commit"; }
layout "$released/include" >"$work/then"
layout "$2/client/include" | diff "$work/then" -
for source in "$released"/examples/*.cc; do
  g++ -std=c++20 -fsyntax-only "-I$2/client/include" "$source"
done

"$tests/programs.sh" "$commit" "$work"
for source in "$released"/examples/*.cc; do
  g++ -std=c++20 -O0 "-I$released/include" -c "$source" -o "$work/example.o"
  g++ "$work/example.o" -o "$work/$(basename "$source" .cc)" "$work/libkvd_client.so.0" "${absl[@]}"
done
for libraries in "$work" "$build/client"; do
  LD_LIBRARY_PATH=$libraries KVD_EXAMPLES=$work "$build/tests/cluster/example_programs" --gtest_brief=1
done
