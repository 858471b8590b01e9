#!/usr/bin/env bash
# Programs that were written for the released version, with its client library and worker SDK, build and
# run with the package of this build.
#
#   examples_test.sh BUILD_DIRECTORY SOURCE_DIRECTORY    with a free port in $PORT
set -euo pipefail
build=$1 tests=$2/tests/released released=$2/tests/released/d46fcbf address=127.0.0.1:$PORT
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
# shellcheck source=tests/install/compiler_cache.sh
. "$2/tests/install/compiler_cache.sh"
# shellcheck source=tests/install/store.sh
. "$2/tests/install/store.sh"
fail() { echo "FAILED: $*"; exit 1; }

cmake --install "$build" --prefix "$work/prefix" >/dev/null
start_store "$work/prefix/bin"
cmake -G Ninja -S "$released/examples" -B "$work/built" -DCMAKE_PREFIX_PATH="$work/prefix" >/dev/null
cmake --build "$work/built" || fail "the released examples do not build against this package"
library=$(find "$work/prefix" -name libkvd_client.so)
"$tests/run_examples.sh" "$work/built" "$(dirname "$library")" "$address"
# No store runs a program that its group or others may change, whatever the umask here.
chmod 755 "$work/built" "$work/built/words"
words=$(printf '1\tto be or\n2\tnot to be\n' | "$build/bin/run_worker" "$work/built/words" min_letters=2 2>/dev/null)
[ "$words" = $'be\t2\nnot\t1\nor\t1\nto\t2' ] || fail "words: $words"

# While the layout is the released one, programs that were built then run with this library.
layout() { "$tests/layout.sh" "$work" "$1"; }
layout "$released/include" >"$work/then"
layout "$work/prefix/include" >"$work/now"
soname=$(objdump -p "$library" | awk '$1 == "SONAME" {print $2}')
if [ "$soname" = libkvd_client.so.0 ]; then
  diff "$work/then" "$work/now" || fail "the layout has changed: raise KVD_CLIENT_ABI in client/package/CMakeLists.txt"
elif compgen -G "$(dirname "$library")/libkvd_client.so.0*"; then
  fail "$soname can't be installed beside the released library, which has a file of that name"
fi
