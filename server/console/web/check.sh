#!/usr/bin/env bash
# Checks the types, the format and the lint rules of the console. --write applies the format and safe fixes.
#
# npm installs into .build, because a node_modules folder here would take precedence over the build's packages.
set -euo pipefail
web=$(cd "$(dirname "$0")" && pwd)
root=$web/../../..
mkdir -p "$root/.build/console"
cd "$root/.build/console"
cp "$web"/*.json "$web/.npmrc" .
if ! cmp -s package-lock.json node_modules/installed.json; then
  npm ci --ignore-scripts --no-audit --no-fund --loglevel=error
  cp package-lock.json node_modules/installed.json
fi
PATH=$PWD/node_modules/.bin:$PATH
status=0
(cd "$web" && biome check --error-on-warnings "$@" .) || status=1
(cd "$root/proto" && protoc --descriptor_set_out=/dev/stdout kvd/v1/*.proto) |
  /usr/bin/python3 -B "$web/protocol_types.py" >protocol.d.ts
rm -rf src
cp -r "$web/src" .
tsc || status=1
exit $status
