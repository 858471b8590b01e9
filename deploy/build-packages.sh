#!/usr/bin/env bash
# Installs what is missing, builds a release, and makes the Debian packages in .build/release/packages.
set -euo pipefail
cd "$(dirname "$0")/.."
umask 022
deploy/install-packages.sh build
cmake --preset release >/dev/null
cmake --build --preset release --target package
