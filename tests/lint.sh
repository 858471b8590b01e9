#!/usr/bin/env bash
# Checks the style of the sources. All steps, or those named.
#
#   tests/lint.sh [format] [scripts] [tidy]
#
#   format    clang-format and gofmt over the whole tree, in seconds
#   scripts   shellcheck and flake8 over scripts that are new since the released version; mypy over the Python sources;
#             tsc and Biome over the web console; whether the code that mutants replace is still there
#   tidy      clang-tidy over C++ files that are new since then, several of a library at a time. Uses the
#             compile commands and generated headers of tests/run.sh. A file that has passed, on this machine or
#             in the commit $tidied, is looked at again when it, its header or the rules have changed
#
# Files that were there before, moved ones too, are left alone by the last two. A clone that does not have
# the released version's commit skips them, and says so.
set -uo pipefail
cd "$(dirname "$0")/.." || exit
case "${1:-}" in --help | -h) sed -n '2,16s/^# \{0,1\}//p' "$0"; exit 0 ;; esac
released=d46fcbf
# A commit of main that has passed the step tidy. Without it a new machine takes an hour for that step.
tidied=cfe71b33
build=.build/tests

# Paths of new files; the arguments are patterns of git's.
new_files() { tests/new_files.py "$released" "$@"; }

has_released() {
  git cat-file -e "$released^{commit}" 2>/dev/null && return
  echo "lint: skipped: this clone has no commit $released to tell what is new"
  return 1
}

step_format() {
  git ls-files -z '*.cc' '*.h' | xargs -0 -n 50 -P "$(nproc)" clang-format --dry-run -Werror || return
  local differences
  differences=$(git ls-files -z '*.go' | xargs -0 -r gofmt -d) || return
  [ -z "$differences" ] || { echo "$differences"; return 1; }
}

step_scripts() {
  has_released || return 0
  local shell python
  mapfile -t shell < <(new_files '*.sh' '.ci/*')
  mapfile -t python < <(new_files '*.py')
  [ ${#shell[@]} = 0 ] || shellcheck "${shell[@]}" || return
  [ ${#python[@]} = 0 ] || flake8 --max-line-length 100 "${python[@]}" || return
  mypy --config-file client/python/pyproject.toml --cache-dir .build/mypy client/python/kvd mapreduce/worker/python \
    mapreduce/examples/python server/console/web/protocol_types.py || return
  server/console/web/check.sh || return
  tests/mutants/mutants.py --check
}

# The file whose existence records that a source has passed, named by the hash of all that counts.
passed_mark() {
  echo "${XDG_CACHE_HOME:-$HOME/.cache}/kvd-lint/$(cat "$1" "${1%.cc}.h" .clang-tidy 2>/dev/null | sha256sum | cut -c1-64)"
}

# The arguments are a line of tidy_units.py. gcc's warnings are not all clang's. A header has the compile command of a
# file with a similar name, which may not see all that the header includes.
tidy_unit() {
  local marks=() file
  for file in "${@:1:$#-1}"; do marks+=("$(passed_mark "$file")"); done
  clang-tidy -p "$build" --quiet --extra-arg=-Wno-unknown-warning-option --extra-arg="-I$PWD" \
    --extra-arg="-I$PWD/client/include" --extra-arg="-isystem$PWD/$build/proto/gen" \
    --header-filter="$new_pattern" "${*: -1}" || return
  mkdir -p "$(dirname "${marks[0]}")" && touch "${marks[@]}"
}
export -f passed_mark tidy_unit

# A header is looked at with the file of the same name, or else by itself.
step_tidy() {
  has_released || return 0
  local sources headers alone=() pending=() header file
  # Copies of released sources stay as they are.
  mapfile -t sources < <(new_files '*.cc' ':(exclude,glob)tests/released/*/**')
  mapfile -t headers < <(new_files '*.h' ':(exclude,glob)tests/released/*/**')
  for header in "${headers[@]}"; do
    [[ " ${sources[*]} " == *" ${header%.h}.cc "* ]] || alone+=("$header")
  done
  for file in "${sources[@]}" "${alone[@]}"; do
    [ -e "$(passed_mark "$file")" ] || git diff --quiet "$tidied" -- "$file" "${file%.cc}.h" .clang-tidy 2>/dev/null ||
      pending+=("$file")
  done
  [ ${#pending[@]} -gt 0 ] || return 0
  # Headers that are not new are left alone.
  local new=("${headers[@]}" "${pending[@]}")
  new_pattern="/($(IFS='|'; echo "${new[*]//./\\.}"))\$"
  export new_pattern build
  tests/tidy_units.py "$build" "${pending[@]}" | xargs -P "$(nproc)" -L 1 bash -c 'tidy_unit "$@"' tidy \
    2> >(grep -v ' warnings\? generated\.$' >&2)
}

deploy/install-packages.sh lint || exit
[ $# -gt 0 ] || set -- format scripts tidy
failed=()
for step in "$@"; do
  declare -F "step_$step" >/dev/null || { echo "$0: no step $step; see --help" >&2; exit 2; }
  began=$SECONDS
  if "step_$step"; then verdict=passed; else verdict=FAILED; failed+=("$step"); fi
  echo "lint: $step $verdict after $((SECONDS - began)) s"
done
[ ${#failed[@]} -eq 0 ] || { echo "lint: failed: ${failed[*]}" >&2; exit 1; }
