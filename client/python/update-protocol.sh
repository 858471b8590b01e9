#!/usr/bin/env bash
# Compiles the public .proto files into the descriptors that the package loads.
#
#   client/python/update-protocol.sh [OUTPUT]
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
output=$(realpath "${1:-$here/kvd/_core/protocol.binpb}")
cd "$here/../../proto"
protoc --include_imports --descriptor_set_out="$output" kvd/v1/{access,bulk,cluster,controller,jobs,kv}.proto
