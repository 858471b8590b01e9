#!/usr/bin/env bash
# Runs the sanitizers, fuzzing and other builds. All steps except quick, or those named; a step that fails is named, and the
# others still run. Unless KVD_FULL=1 is set, asan and tsan run only a part of the seeds of the longest simulations.
#
#   tests/sanitizers.sh [quick] [asan] [stores] [tsan] [clang] [fuzz] [coverage]
#
#   quick     the tests in tests/sanitized_tests.txt, with real stores among them, under ASan and UBSan
#   asan      unit and simulation tests under ASan and UBSan, 60 simulator seeds
#   stores    the model test for MODEL_MINUTES (10) minutes, on real stores under ASan and UBSan
#   tsan      those that use no gRPC (which is not instrumented) under TSan, 30 simulator seeds
#   clang     everything built by clang, which also analyses the use of locks; warnings are errors
#   fuzz      every fuzz target for FUZZ_SECONDS (10) seconds
#   coverage  the line coverage of the tests, and the folders and files with the most lines that they do not reach
set -uo pipefail
cd "$(dirname "$0")/.." || exit
source tests/tools/steps.sh
show_help "${1:-}"

# The address sanitizer makes the simulations 10 to 30 times slower.
seeds=()
if [ "${KVD_FULL:-}" != 1 ]; then
  export KVD_FEWER_SEEDS=1 KVD_ETCD_SEEDS=${KVD_ETCD_SEEDS:-1-8}
  seeds=(-DKVD_WORLD_SEEDS=10 -DKVD_JOBS_SEEDS=75)
fi

configure() { cmake --preset "$@" >/dev/null; }

# An optimised build with sanitizers takes longer than most steps, so asan, stores, clang and fuzz share that of the preset fuzz.
step_asan() {
  configure fuzz "${seeds[@]}" && cmake --build --preset fuzz --target unit_tests &&
    ASAN_OPTIONS=detect_stack_use_after_return=1 run_ctest .build/fuzz -L unit
}

# with_findings COMMAND ...: fails if any process of the command reports a finding. Tests kill and restart stores, so they
# could overlook one that aborts. Each finding therefore leaves a file.
with_findings() {
  local findings=$PWD/.build/sanitizer-findings status=0
  rm -rf "$findings" && mkdir -m 777 "$findings" || return
  ASAN_OPTIONS="detect_stack_use_after_return=1:handle_abort=1:log_path='$findings/report'" \
    UBSAN_OPTIONS="abort_on_error=1:print_stacktrace=1:log_path='$findings/report'" "$@" || status=1
  if grep -r -A 30 -E 'ERROR: |runtime error: ' "$findings"; then status=1; fi
  return $status
}

step_quick() {
  configure asan && cmake --build --preset asan --target kvd kvctl kvd-worker world_soak || return
  with_findings run_ctest .build/asan -R "$(tests_listed_in tests/sanitized_tests.txt)"
}

step_stores() {
  configure fuzz && cmake --build --preset fuzz --target kvd kvctl kvd-worker sdk_shell || return
  KVD_BIN=.build/fuzz/bin with_findings tests/model/run.sh --minutes "${MODEL_MINUTES:-10}" --shrink-s 0
}

step_tsan() {
  configure tsan "${seeds[@]}" && cmake --build --preset tsan --target unit_tests_without_grpc &&
    TSAN_OPTIONS="halt_on_error=1 suppressions=$PWD/tests/tsan.supp" \
      run_ctest .build/tsan -L unit -LE grpc
}

step_clang() {
  configure fuzz && cmake --build --preset fuzz
}

step_fuzz() {
  tests/fuzz/run.sh --seconds "${FUZZ_SECONDS:-10}" --parallel "$(nproc)"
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

run_steps sanitizers "asan stores tsan clang fuzz coverage" "$@"
