#!/usr/bin/env bash
# Fails unless the tools that build kvd are recent enough. Debian 12 and 13 have only older versions of them.
set -uo pipefail
status=0

# need NAME VERSION COMMAND ...: compares the first version number in the command's output with VERSION.
need() {
  local found
  found=$("${@:3}" 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)*' | sed -n 1p)
  [ -z "$found" ] || ! printf '%s\n' "$2" "$found" | sort --check=quiet --version-sort || return 0
  echo "kvd needs $1 $2 or later, but $3 ${found:+has version }${found:-is not on the PATH}" >&2
  status=1
}

# CMake checks a compiler that CXX names.
[ -n "${CXX:-}" ] || need GCC 16 c++ -dumpfullversion
need CMake 4.4 cmake --version
need Node.js 26 node --version
[ $status = 0 ] || echo "See docs/install.md, which also describes the packages that need no build." >&2
exit $status
