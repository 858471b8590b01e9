#!/usr/bin/env bash
# The examples of each release (transactions, watches, leases and recipes) compile with this build's headers. Built with
# the released headers, they work with this build's stores, through the released library and through this build's.
#
#   sdk_test.sh BUILD_DIRECTORY SOURCE_DIRECTORY COMMIT...    the oldest release first
set -euo pipefail
build=$1 tests=$2/tests/released headers=$2/client/include commits=("${@:3}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# shellcheck source=tests/install/compiler_cache.sh
. "$2/tests/install/compiler_cache.sh"
absl=(-labsl_status -labsl_statusor -labsl_strings -labsl_cord)
cd "$work"

# Prints the examples in a folder as one translation unit, because parsing the headers takes most of the compiler's
# time. The program runs the example that has the name under which it was started.
join_examples() {
  local sources source name
  # The examples that include only connect.h come first, so that no other header can hide a missing declaration.
  mapfile -t sources < <(grep -L '<kvd/' "$1"/*.cc; grep -l '<kvd/' "$1"/*.cc)
  sed '/^#pragma once/d' "$1/connect.h"
  for source in "${sources[@]}"; do
    name=$(basename "$source" .cc)
    echo "#line 1 \"$name.cc\""
    sed "s/^#include \"connect.h\"//; s/^int main(/int main_$name(/; \$s/^}\$/return 0; }/" "$source"
  done
  echo 'int main(int argc, char** argv) {'
  for source in "${sources[@]}"; do
    name=$(basename "$source" .cc)
    echo "  if (std::string_view(argv[0]).ends_with(\"/$name\")) return main_$name(argc, argv);"
  done
  echo '  return 2; }'
}

# Succeeds unless an earlier call had files with the same contents.
declare -A seen
is_new() {
  local digest
  digest=$(cat "$@" | sha256sum)
  [ -z "${seen[$digest]:-}" ] && seen[$digest]=1
}

"$tests/layout.sh" "$work" "$headers" "${commits[-1]}" >layout.now
for commit in "${commits[@]}"; do
  "$tests/layout.sh" "$work" "$tests/$commit/include" "$commit" >layout.released
  if grep -vxFf layout.now layout.released; then
    echo "FAILED: these parts of the layout of $commit have changed"
    exit 1
  fi
  mkdir "$commit"
  join_examples "$tests/$commit/examples" >"$commit/examples.cc"
  if is_new "$commit/examples.cc"; then g++ -std=c++20 -fsyntax-only "-I$headers" "$commit/examples.cc"; fi
done

for commit in "${commits[@]}"; do
  "$tests/programs.sh" "$commit" "$work/$commit" libkvd_client.so.0
  g++ -std=c++20 -O0 "-I$tests/$commit/include" -c "$commit/examples.cc" -o "$commit/examples.o"
  g++ "$commit/examples.o" -o "$commit/examples" "$commit/libkvd_client.so.0" "${absl[@]}"
  for source in "$tests/$commit"/examples/*.cc; do ln -s examples "$commit/$(basename "$source" .cc)"; done
done

# The runs mostly wait for elections and leases, so they are concurrent. If the headers of two releases give the same
# object code, that code runs with this build's library only once.
declare -A runs
for commit in "${commits[@]}"; do
  for libraries in "$work/$commit" "$build/client"; do
    is_new "$commit/examples.o" "$libraries/libkvd_client.so.0" || continue
    LD_LIBRARY_PATH=$libraries KVD_EXAMPLES=$work/$commit "$build/tests/cluster/example_programs" --gtest_brief=1 &
    runs[$!]="the examples of $commit with the library in $libraries"
  done
done
status=0
for pid in "${!runs[@]}"; do
  if wait "$pid"; then echo "passed: ${runs[$pid]}"; else echo "FAILED: ${runs[$pid]}"; status=1; fi
done
exit $status
