#!/usr/bin/env bash
# Installs the build into an empty prefix, builds the example against what is installed, and runs it
# against an installed kvd.
#
#   example_test.sh BUILD_DIRECTORY SOURCE_DIRECTORY    with a free port in $PORT
set -euo pipefail
build=$1 source=$2 address=127.0.0.1:$PORT
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# shellcheck source=tests/install/compiler_cache.sh
. "$source/tests/install/compiler_cache.sh"
# shellcheck source=tests/install/store.sh
. "$source/tests/install/store.sh"
cmake --install "$build" --prefix "$work/prefix" >/dev/null
cp -r "$source/client/examples/cpp" "$work/example"
cmake -G Ninja -S "$work/example" -B "$work/built" -DCMAKE_PREFIX_PATH="$work/prefix" >/dev/null
cmake --build "$work/built" >/dev/null
start_store "$work/prefix/bin"
export LD_LIBRARY_PATH=$work/prefix/lib:$work/prefix/lib/x86_64-linux-gnu
first=$("$work/built/example" "$address")
second=$("$work/built/example" "$address")
echo "$second"
grep -qx 'visits: 1' <<<"$first"
grep -qx 'visits: 2' <<<"$second"
grep -qx 'lock: taken' <<<"$second"
grep -qx 'example/b = 2' <<<"$second"
# The others, while stores are killed.
KVD_EXAMPLES=$work/built "$build/tests/cluster/example_programs" --gtest_brief=1
# Programs that generate the protocol's messages themselves, with the shared library and with the archive.
# gRPC's headers use Abseil's mutex, and current versions of that link only with the NDEBUG of their own build.
cmake -G Ninja -S "$source/tests/install/both" -B "$work/both" -DCMAKE_CXX_FLAGS=-DNDEBUG -DCMAKE_PREFIX_PATH="$work/prefix" >/dev/null
cmake --build "$work/both" >"$work/log.both" || { cat "$work/log.both"; exit 1; }
for program in both_shared both_static; do
  [ "$("$work/both/$program" "$address")" = 'kvd.v1.GetResponse: a value' ] || { echo "failed: $program"; exit 1; }
done
# The library alone is built without what only the server needs.
without=()
for package in CLI11 GTest RocksDB prometheus-cpp spdlog; do without+=("-DCMAKE_DISABLE_FIND_PACKAGE_$package=ON"); done
cmake --no-warn-unused-cli -G Ninja -S "$source" -B "$work/alone" -DKVD_SDK_ONLY=ON "${without[@]}" >/dev/null
# A worker program, built likewise, in a worker process.
cmake -G Ninja -S "$source/mapreduce/examples/native" -B "$work/words" -DCMAKE_PREFIX_PATH="$work/prefix" >/dev/null
cmake --build "$work/words" >/dev/null
# No store runs a program that its group or others may change, whatever the umask here.
chmod 755 "$work/words" "$work/words/words"
words=$(printf '1\tto be or\n2\tnot to be\n' | "$build/bin/run_worker" "$work/words/words" min_letters=2 2>/dev/null)
[ "$words" = $'be\t2\nnot\t1\nor\t1\nto\t2' ] || { echo "words: $words"; exit 1; }
[ -x "$work/prefix/bin/kvd-worker" ] || { echo "not installed: kvd-worker"; exit 1; }
for file in share/bash-completion/completions/kvctl share/zsh/site-functions/_kvctl share/fish/vendor_completions.d/kvctl.fish; do
  [ -s "$work/prefix/$file" ] || { echo "not installed: $file"; exit 1; }
done
# Every command that kvctl has is completed.
for command in $("$work/prefix/bin/kvctl" --help | awk '/commands:$/ {on = 1; next} on && /^  [a-z]/ {print $1}'); do
  grep -qw "$command" "$work/prefix/share/bash-completion/completions/kvctl" ||
    { echo "bash completion lacks: $command"; exit 1; }
done
