#!/usr/bin/env bash
# Runs the checks that a release needs, and prints one table of their results.
#
#   tests/release.sh [--table] [PATTERN ...]
#
# A pattern, such as lint or 'long:*', selects the checks whose names begin with it. --table runs nothing.
# Results and logs are kept in .build/release-checks, for the contents of the source tree that they ran on. A check that
# has passed on the same contents is not repeated, so the same command resumes an interrupted run.
# KVD_FULL=1 runs the steps of long.sh at their full length, and keeps its results apart.
# The exit code is 0 if all checks have passed, 1 if one has failed, and 77 otherwise.
set -uo pipefail
cd "$(dirname "$0")/.." || exit
source tests/tools/steps.sh
show_help "${1:-}"

# The hash of all files that git does not ignore, whether they are committed or not.
tree_hash() (
  export GIT_INDEX_FILE=$PWD/.build/release-checks/index.$$
  trap 'rm -f "$GIT_INDEX_FILE"' EXIT
  git read-tree HEAD && git add --all && git write-tree
)

# The other steps of sanitizers.sh repeat steps of lint.sh and long.sh, or only measure.
list_checks() {
  echo run
  tests/lint.sh --list | sed 's/^/lint:/' || return
  printf 'sanitizers:%s\n' asan stores tsan clang
  tests/long.sh --list | sed 's/^/long:/'
}

run_check() {
  case $1 in
    run) KVD_CHECK_SKIPS=1 tests/run.sh; return ;;
    # These use the build of run.sh, which may be one of other sources by now.
    long:* | lint:tidy) cmake --preset tests >/dev/null && cmake --build --preset tests || return 1 ;;
  esac
  KVD_CHECK_SKIPS='' "tests/${1%:*}.sh" "${1#*:}"
}

# A record holds the exit code and the seconds of a check.
run_and_record() {
  local began=$SECONDS status
  rm -f "$results/$1"
  echo "release: $1 is running; its log is $results/$1.log"
  run_check "$1" >"$results/$1.log" 2>&1 </dev/null
  status=$?
  [ "$(tree_hash)" = "$tree" ] || { echo "$0: the sources changed during $1, so its result is discarded" >&2; exit 1; }
  echo "$status $((SECONDS - began))" >"$results/$1"
}

result_of() {
  [ -e "$results/$1" ] || { echo "not run"; return; }
  case $(cut -d ' ' -f 1 "$results/$1") in
    0) echo passed ;;
    "$NOT_RUN") echo "not run" ;;
    *) echo FAILED ;;
  esac
}

print_table() {
  local check result seconds remark
  local -A count=([passed]=0 [FAILED]=0 ["not run"]=0)
  printf '\n%-20s %-8s %8s  %s\n' Check Result Seconds "Log (tree ${tree:0:12})"
  for check in $checks; do
    result=$(result_of "$check") seconds='' remark=''
    count[$result]=$((${count[$result]} + 1))
    if [ -e "$results/$check" ]; then seconds=$(cut -d ' ' -f 2 "$results/$check") remark=$results/$check.log; fi
    printf '%-20s %-8s %8s  %s\n' "$check" "$result" "$seconds" "$remark"
  done
  echo "${count[passed]} passed, ${count[FAILED]} failed, ${count["not run"]} not run"
  [ "${count[FAILED]}" = 0 ] || return 1
  [ "${count["not run"]}" = 0 ] || return $NOT_RUN
}

mkdir -p .build/release-checks
tree=$(tree_hash) && checks=$(list_checks) || exit 1
results=.build/release-checks/${tree:0:12}
[ "${KVD_FULL:-}" != 1 ] || results+=-full
mkdir -p "$results"
[ "${1:-}" != --table ] || { print_table; exit; }
[ $# -gt 0 ] || set -- '*'
selected=()
for pattern in "$@"; do
  before=${#selected[@]}
  for check in $checks; do
    # shellcheck disable=SC2053
    [[ $check != $pattern* ]] || selected+=("$check")
  done
  [ ${#selected[@]} -gt "$before" ] || { echo "$0: no check matches $pattern; see --table" >&2; exit 2; }
done
# An interrupted check has not failed.
trap 'print_table; exit 130' INT TERM
for check in "${selected[@]}"; do
  [ "$(result_of "$check")" = passed ] || run_and_record "$check"
done
print_table
