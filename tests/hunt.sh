#!/usr/bin/env bash
# Hunts rare failures: builds, and then runs the seeded simulations with fresh seeds and the process tests in random order,
# beside CPU load and pauses of the disk. The pauses need root. A failure prints its seed and the folder of its logs.
#
#   tests/hunt.sh MINUTES [-R REGEX] [--parallel TESTS] [--busy PROCESSES] [--pause-ms MILLISECONDS]
#
#   MINUTES      no test begins after this time
#   -R           only the tests whose names match, again and again
#   --parallel   tests at a time (default: twice the cores)
#   --busy       processes that each load a core half of the time (default: the cores)
#   --pause-ms   the longest pause of the disk (default: 300); 0: none
set -euo pipefail
cd "$(dirname "$0")/.."
source tests/tools/steps.sh
show_help "${1:---help}"
build_tests
exec /usr/bin/python3 -B tests/tools/hunt.py "$@"
