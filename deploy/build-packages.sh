#!/usr/bin/env bash
# Makes the Debian packages, with the other artifacts of a release, in .build/release/packages.
exec "$(dirname "$0")/build-release.sh"
