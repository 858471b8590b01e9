#!/usr/bin/env bash
# The released client library and the released kvctl work with a store of this build, and programs that
# were built with the released library run with this one.
#
#   programs_test.sh BUILD_DIRECTORY SOURCE_DIRECTORY    with a free port in $PORT
set -euo pipefail
build=$1 tests=$2/tests/released released=$2/tests/released/d46fcbf address=127.0.0.1:$PORT
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# shellcheck source=tests/install/compiler_cache.sh
. "$2/tests/install/compiler_cache.sh"
# shellcheck source=tests/install/store.sh
. "$2/tests/install/store.sh"
"$tests/programs.sh" d46fcbf "$work"
start_store "$build/bin"
for program in main word_count every_call fakes; do
  g++ -std=c++20 -O0 "-I$released/include" -c "$released/examples/$program.cc" -o "$work/example.o"
  g++ "$work/example.o" -o "$work/$program" "$work/libkvd_client.so.0" -labsl_status -labsl_statusor -labsl_strings -labsl_cord
done
"$tests/run_examples.sh" "$work" "$work" "$address"
# Of another layout the library has another name.
if [ -e "$build/client/libkvd_client.so.0" ]; then
  "$tests/run_examples.sh" "$work" "$build/client" "$address"
fi
"$tests/kvctl_session.sh" "$work/kvctl" "$address"

# An older program is told why it can't join.. It never gets as far as to listen on its port.
timeout 60 "$work/kvd" --listen "127.0.0.1:$((PORT + 1))" --data-dir "$work/joining" --join "$address" >"$work/refusal" 2>&1 ||
  grep -q 'this cluster has version .*start a newer kvd' "$work/refusal" ||
  { echo "FAILED: the released kvd joins a newer cluster: $(cat "$work/refusal")"; exit 1; }

# An older program refuses a newer data directory by name, before it touches anything.
stop_store
tree() { (cd "$store_data" && find . -type f -printf '%p %s %T@\n' | sort && cat KVD); }
tree >"$work/before"
status=0
timeout 30 "$work/kvd" --listen "$address" --data-dir "$store_data" >"$work/refusal" 2>&1 || status=$?
tree >"$work/after"
if [ $status = 0 ] || ! grep -q -- "--data-dir $store_data: .*start a newer kvd" "$work/refusal" ||
  ! diff "$work/before" "$work/after"; then
  echo "FAILED: the released kvd on a newer data directory: exit code $status: $(cat "$work/refusal")"
  exit 1
fi
