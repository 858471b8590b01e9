#!/usr/bin/env bash
# Checks the style of the sources. All steps, or those named.
#
#   tests/lint.sh [format] [scripts] [tidy]
#
#   format    clang-format and gofmt over the whole tree, in seconds
#   scripts   shellcheck and flake8 over scripts; mypy over the Python sources; tsc and Biome over the web console;
#             whether the code that mutants replace is still there
#   tidy      clang-tidy over C++ files, several of a unit at a time. Uses the compile commands and generated headers of
#             tests/run.sh. A file that has passed, on this machine or in the commit $tidied, is checked again when it or
#             its header has changed; its path and its #include "..." lines do not count. In a clone without that commit,
#             one run checks at most TIDY_FILES_MAX (20) files, and reports the others as not checked.
#             TIDY_SINCE=none TIDY_FILES_MAX=9999 checks all files
#
# The files in tests/tools/old_files.txt predate shellcheck, flake8 and clang-tidy, which leave them alone.
set -uo pipefail
cd "$(dirname "$0")/.." || exit
source tests/tools/steps.sh
show_help "${1:-}"
# A commit of main that has passed the step tidy. Without it, a new machine would check every file.
tidied=${TIDY_SINCE:-4abaf643}
build=.build/tests

step_format() {
  git ls-files -z '*.cc' '*.h' | xargs -0 -n 50 -P "$(nproc)" clang-format --dry-run -Werror || return
  local differences
  differences=$(git ls-files -z '*.go' | xargs -0 -r gofmt -d) || return
  [ -z "$differences" ] || { echo "$differences"; return 1; }
}

step_scripts() {
  tests/tools/lint_files.py new '*.sh' '.ci/*' | xargs -d '\n' shellcheck --external-sources || return
  tests/tools/lint_files.py new '*.py' | xargs -d '\n' flake8 --max-line-length 100 || return
  mypy --config-file client/python/pyproject.toml --cache-dir .build/mypy client/python/kvd mapreduce/worker/python \
    mapreduce/examples/python server/console/web/protocol_types.py || return
  server/console/web/check.sh || return
  tests/mutants/mutants.py --check
}

# The arguments are a line of tidy_units.py. A header has the compile command of a file with a similar name, which may not
# see all that the header includes. Version 22 does not match its checks against system headers, which is several times faster.
tidy_unit() {
  clang-tidy-22 -p "$build/tidy" --config-file .clang-tidy --quiet --extra-arg=-w --extra-arg=-Qunused-arguments \
    --extra-arg="-I$PWD" --extra-arg="-I$PWD/client/include" --extra-arg="-isystem$PWD/$build/proto/gen" \
    --header-filter="$new_pattern" "${*: -1}" && tests/tools/lint_files.py tidied "${@:1:$#-1}"
}
export -f tidy_unit

step_tidy() {
  local untidied headers pending unchecked=() limit=${TIDY_FILES_MAX:-20}
  untidied=$(tests/tools/lint_files.py untidied "$tidied") || return
  [ -n "$untidied" ] || return 0
  mapfile -t pending <<<"$untidied"
  if ! git cat-file -e "$tidied^{commit}" 2>/dev/null; then
    unchecked=("${pending[@]:limit}") pending=("${pending[@]:0:limit}")
  fi
  # Findings in other headers are reported when those change.
  headers=$(tests/tools/lint_files.py new "${pending[@]/%.cc/.h}") || return
  new_pattern="/($(printf '%s\n' ${headers:+"$headers"} "${pending[@]}" | sed 's/\./\\./g' | paste -sd '|'))\$"
  export new_pattern build
  tests/tools/tidy_units.py "$build" "${pending[@]}" | xargs -r -P "$(nproc)" -L 1 bash -c 'tidy_unit "$@"' tidy \
    2> >(grep -v ' warnings\? generated\.$' >&2) || return
  [ ${#unchecked[@]} -gt 0 ] || return 0
  printf '%s\n' "${unchecked[@]}" >$build/untidied.txt
  not_run "this clone has no commit $tidied: ${#pending[@]} files passed; the ${#unchecked[@]} in $build/untidied.txt were not checked"
}

run_steps lint "format scripts tidy" "$@"
