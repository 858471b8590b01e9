#!/usr/bin/env bash
# Runs what finds what tests alone do not: sanitizers, clang's analyses, fuzzing. All steps, or those
# named; a step that fails is named, and the others run on.
#
#   tests/sanitizers.sh [format] [asan] [stores] [tsan] [threads] [tidy] [fuzz] [coverage]
#
#   format    the sources are as clang-format leaves them
#   asan      unit and simulation tests under ASan and UBSan, 60 simulator seeds
#   stores    the model test for MODEL_MINUTES (10) minutes, on real stores under ASan and UBSan
#   tsan      those that use no gRPC (which is not instrumented) under TSan, 30 simulator seeds
#   threads   everything built by clang with -Wthread-safety, warnings are errors
#   tidy      clang-tidy over our sources: TIDY_FILES='raft/core/*.cc' names fewer
#   fuzz      every fuzz target for FUZZ_SECONDS (10) seconds
#   coverage  the line coverage of the tests, and the folders and files with the most lines that they do not reach
set -uo pipefail
cd "$(dirname "$0")/.." || exit
source tests/tools/steps.sh
show_help "${1:-}"

configure() { cmake --preset "$1" >/dev/null; }

step_format() { tests/lint.sh format; }

step_asan() {
  configure asan && cmake --build --preset asan --target unit_tests &&
    ASAN_OPTIONS=detect_stack_use_after_return=1 run_ctest .build/asan -L unit
}

# The model test kills and restarts stores, so it could overlook one that aborts. Each finding therefore leaves a file.
step_stores() {
  local findings=$PWD/.build/asan/findings status=0
  configure asan && cmake --build --preset asan --target kvd kvctl kvd-worker sdk_shell || return
  rm -rf "$findings" && mkdir "$findings" || return
  ASAN_OPTIONS="detect_stack_use_after_return=1:handle_abort=1:log_path='$findings/report'" \
    UBSAN_OPTIONS="abort_on_error=1:print_stacktrace=1:log_path='$findings/report'" KVD_BIN=.build/asan/bin \
    tests/model/run.sh --minutes "${MODEL_MINUTES:-10}" --shrink-s 0 || status=1
  if grep -r -A 30 -E 'ERROR: |runtime error: ' "$findings"; then status=1; fi
  return $status
}

step_tsan() {
  configure tsan && cmake --build --preset tsan --target unit_tests_without_grpc &&
    TSAN_OPTIONS="halt_on_error=1 suppressions=$PWD/tests/tsan.supp" \
      run_ctest .build/tsan -L unit -LE grpc
}

step_threads() {
  configure clang && cmake --build --preset clang
}

step_tidy() {
  # Generated headers must be there; objects need not.
  configure clang && cmake --build --preset clang --target kvd_grpc kvd_bench_etcd || return 1
  local files
  # shellcheck disable=SC2086
  files=$(git ls-files ${TIDY_FILES:-'*.cc'}) || return 1
  # shellcheck disable=SC2086
  printf '%s\n' $files | xargs -P "$(nproc)" -n 4 clang-tidy -p .build/clang --quiet
}

step_fuzz() {
  tests/fuzz/run.sh --seconds "${FUZZ_SECONDS:-10}"
}

# The counters are mapped files (%c in the preset), so that stores that are killed count too. The excluded tests link
# programs of their own, which lack the profiling runtime.
step_coverage() {
  local build=.build/coverage status=0
  configure coverage && cmake --build --preset coverage || return
  rm -rf $build/profiles && mkdir -m 777 $build/profiles || return
  echo "skipped: the tests of installed and released programs, which would link with instrumented libraries"
  run_ctest $build -E '^(install_|released_(examples|programs|.*_sdk)_test)' || status=1
  tests/tools/line_coverage.py $build && return $status
}

run_steps sanitizers "format asan stores tsan threads tidy fuzz coverage" "$@"
