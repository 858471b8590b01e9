#!/usr/bin/env bash
# Installs what is missing, builds, and runs the tests. Lists the skipped cases; the last line says how many tests passed.
#
#   tests/run.sh [--long] [CTEST ARGUMENT ...]
#   tests/run.sh --affected [COMMIT] [CTEST ARGUMENT ...]
#   tests/run.sh --sanitizers [STEP ...]
#
# Without CTest arguments, the tests in tests/slow_tests.txt are omitted.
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
deploy/install-packages.sh test
cmake --preset tests >/dev/null
if [ -n "$since" ]; then
  affected=$(python3 -B tests/tools/affected.py .build/tests "$since")
  set -- -R "^(${affected//$'\n'/|})\$" "$@"
fi
[ $# -gt 0 ] || set -- -E "$(slow_tests)"
cmake --build --preset tests
status=0
run_ctest .build/tests "$@" || status=$?
# Steps that could not run here are reported, and are no failure.
[ $long = 0 ] || tests/long.sh || [ $? = $NOT_RUN ] || status=1
exit $status
