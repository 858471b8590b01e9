#!/usr/bin/env bash
# Installs what is missing, builds, and runs the tests. Lists the skipped cases; the last line says how many tests passed.
#
#   tests/run.sh [--long] [CTEST ARGUMENT ...]
#   tests/run.sh --affected [COMMIT] [CTEST ARGUMENT ...]
#   tests/run.sh --sanitizers [STEP ...]
#
# Without CTest arguments, the tests in tests/slow_tests.txt are omitted. KVD_SEED sets the first seed of the simulations.
# --affected runs only the tests that the changes since COMMIT (default: HEAD) can affect. --long runs tests/long.sh
# afterwards: what takes too long for every change. --sanitizers runs tests/sanitizers.sh instead.
set -euo pipefail
cd "$(dirname "$0")/.."
source tests/tools/steps.sh
show_help "${1:-}"
long=0 since=''
case "${1:-}" in
  --long) long=1; shift ;;
  --sanitizers) shift; exec tests/sanitizers.sh "$@" ;;
  --affected)
    since=HEAD; shift
    [[ ${1:--} == -* ]] || { since=$1; shift; }
    ;;
esac
echo "== Building the product and the tests"
build_tests
if [ -n "$since" ]; then
  affected=$(python3 -B tests/tools/affected.py .build/tests "$since")
  set -- -R "^(${affected//$'\n'/|})\$" "$@"
fi
[ $# -gt 0 ] || set -- -E "$(slow_tests)"
export KVD_SEED=${KVD_SEED:-$(source_seed)}
echo "== Testing; the simulations begin at seed $KVD_SEED"
status=0
run_ctest .build/tests "$@" || status=$?
# Steps that could not run here are reported, and are no failure.
[ $long = 0 ] || tests/long.sh || [ $? = $NOT_RUN ] || status=1
exit $status
