# shellcheck shell=bash
# The functions that the scripts of tests/ share. They run in the root of the repository.

# The exit code of a step, or of a script, that did not fail but left checks undone.
readonly NOT_RUN=77

# show_help ARGUMENT: for --help, prints the comment at the top of the script and exits.
show_help() {
  case $1 in --help | -h) sed -n '2,/^[^#]/s/^# \{0,1\}//p' "tests/${0##*/}"; exit 0 ;; esac
}

# not_run MESSAGE: records why the current step is incomplete. Use it as: not_run MESSAGE; return
not_run() {
  why_not_run=$1
  return $NOT_RUN
}

# run_steps PACKAGES "DEFAULT STEPS" [--list | STEP ...]: installs a group of packages, if one is named, and calls the
# function step_STEP for each step. Returns 1 if a step failed, else NOT_RUN if one was incomplete. With
# KVD_CHECK_SKIPS=1, an incomplete step fails unless tests/allowed_skips.txt allows it, and NOT_RUN is never returned.
run_steps() {
  local script steps=("${@:3}") failed=() incomplete=() step began verdict why_not_run
  script=$(basename "$0" .sh)
  [ "${3:-}" != --list ] || { xargs -n 1 <<<"$2"; return; }
  [ $# -gt 2 ] || mapfile -t steps < <(xargs -n 1 <<<"$2")
  for step in "${steps[@]}"; do
    declare -F "step_$step" >/dev/null || { echo "$0: no step $step; see --help" >&2; return 2; }
  done
  [ -z "$1" ] || deploy/install-packages.sh "$1" || return 1
  for step in "${steps[@]}"; do
    began=$SECONDS why_not_run="see above"
    "step_$step"
    case $? in
      0) verdict=passed ;;
      "$NOT_RUN")
        verdict="NOT RUN ($why_not_run)"
        if [ "${KVD_CHECK_SKIPS:-}" != 1 ]; then
          incomplete+=("$step")
        elif ! python3 -B tests/tools/report.py --allows "$script $step" "$why_not_run"; then
          failed+=("$step")
        fi
        ;;
      *) verdict=FAILED; failed+=("$step") ;;
    esac
    echo "$script: $step $verdict after $((SECONDS - began)) s"
  done
  [ ${#incomplete[@]} = 0 ] || echo "$script: not run: ${incomplete[*]}" >&2
  [ ${#failed[@]} = 0 ] || { echo "$script: failed: ${failed[*]}" >&2; return 1; }
  [ ${#incomplete[@]} = 0 ] || return $NOT_RUN
}

# build_tests: installs the missing packages, and builds the product and the tests in .build/tests.
build_tests() {
  deploy/install-packages.sh test && cmake --preset tests >/dev/null || return
  NINJA_STATUS='[%f/%t, %e s] ' cmake --build --preset tests
}

# source_seed: prints a seed that changes with the committed code of the product, and with nothing else. Each change thus
# meets new seeds, and all runs of the same code have the same result.
source_seed() {
  local sum
  sum=$(git ls-tree HEAD proto raft shardctrler mapreduce server 2>/dev/null | cksum | cut -d ' ' -f 1)
  echo $((sum % 100000000 + 1))
}

# run_ctest BUILD_DIRECTORY [CTEST ARGUMENT ...]: runs tests, lists the skipped cases, and prints the totals.
run_ctest() {
  local status=0 whole_output=100000000
  rm -f "$1/junit.xml"
  # tests/needs.txt counts in quarters of a core. The surplus keeps a core busy while tests wait. With more, the
  # processes displace each other from the processor's caches, and the run takes longer.
  ctest --test-dir "$1" -j $(($(nproc) * 6)) --output-on-failure --no-tests=error --output-junit junit.xml \
    --test-output-size-passed $whole_output --test-output-size-failed $whole_output "${@:2}" || status=$?
  # Options such as -N run no test.
  [ ! -e "$1/junit.xml" ] || python3 -B tests/tools/report.py "$1" || status=1
  return $status
}

# tests_listed_in FILE: prints a regular expression that matches the tests that the file names.
tests_listed_in() { echo "^($(grep '^[a-z]' "$1" | paste -sd '|'))\$"; }
slow_tests() { tests_listed_in tests/slow_tests.txt; }

# minimal_debian SUITE DIRECTORY: installs a minimal Debian root, unless the directory has one already.
minimal_debian() {
  [ ! -e "$2/done" ] || return 0
  rm -rf --one-file-system "$2" && mkdir -p "$2" && debootstrap --variant=minbase "$1" "$2" >/dev/null && touch "$2/done"
}
