#!/usr/bin/env bash
# Prints the path of mongod. Debian has none, so without one on the PATH, micromamba installs conda-forge's into .build/mongodb.
set -euo pipefail
cd "$(dirname "$0")/../../.."
home=$PWD/.build/mongodb
PATH=$PATH:$home/bin
# Its versions 8.0 and 8.3 are debug builds.
command -v mongod >/dev/null || micromamba create -qy -p "$home" -c conda-forge mongodb=7.0 >&2 ||
  { echo "$0: put mongod or micromamba on the PATH" >&2; exit 1; }
command -v mongod
