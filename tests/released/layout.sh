#!/usr/bin/env bash
# Builds and runs the program of layout.py, which prints the binary layout of the headers in INCLUDE_DIRECTORY.
#
#   layout.sh WORK_DIRECTORY INCLUDE_DIRECTORY [COMMIT]
set -euo pipefail
include=$(realpath "$2")
python3 "$(dirname "$0")/layout.py" "${@:3}" >"$1/layout.cc"
# ccache has hits only for a separate compilation of a file whose relative path is the same in each run.
cd "$1"
g++ -std=c++20 -O0 -Wno-invalid-offsetof "-I$include" -c layout.cc
g++ layout.o -o layout -labsl_status -labsl_statusor -labsl_strings -labsl_cord
./layout
