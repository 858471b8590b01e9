#!/usr/bin/env bash
# Runs the steps of docs/guides/go.md for a new module, with conda-forge's current Go, on the programs of tests/run.sh.
# Without a network, a proxy in a folder serves Debian's sources of the libraries under the required versions. Their
# true versions and checksums are therefore not checked.
set -euo pipefail
cd "$(dirname "$0")/../.."
source=$PWD home=$PWD/.build/go
[ -x "$home/bin/go" ] || micromamba create -qy -p "$home" -c conda-forge go-nocgo
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT

declare -A versions
for module in google.golang.org/{grpc,protobuf,genproto} golang.org/x/{net,sys,text} github.com/golang/protobuf; do
  versions[$module]=$(awk -v name="$module" '$1 == name { print $2 }' client/go/go.mod | grep . || echo v0.0.1)
done
for module in "${!versions[@]}"; do
  version=${versions[$module]} files=$work/proxy/$module/@v
  mkdir -p "$files" "$(dirname "$work/modules/$module")"
  cp -rL "/usr/share/gocode/src/$module" "$work/modules/$module@$version"
  find "$work/modules/$module@$version" \( -name go.mod -o -name '*_test.go' \) -delete
  {
    printf 'module %s\ngo 1.19\n' "$module"
    for other in "${!versions[@]}"; do [ "$other" = "$module" ] || echo "require $other ${versions[$other]}"; done
  } | tee "$files/$version.mod" >"$work/modules/$module@$version/go.mod"
  echo "{\"Version\": \"$version\"}" >"$files/$version.info"
  python3 -c 'import pathlib, sys, zipfile
root, module, archive = map(pathlib.Path, sys.argv[1:])
with zipfile.ZipFile(archive, "w") as files:
    for file in filter(pathlib.Path.is_file, (root / module).rglob("*")):
        files.write(file, file.relative_to(root))' "$work/modules" "$module@$version" "$files/$version.zip"
done

mkdir "$work/app"
block() { awk -v fence="\`\`\`$1" '$0 == fence { inside = 1; next } inside && /^```/ { exit } inside' docs/guides/go.md; }
block go >"$work/app/main.go"
steps=$(block shell | sed "s|/PATH/TO/kvd|$source|")
export PATH=$home/bin:${KVD_BIN:-$source/.build/tests/bin}:$PATH GOPATH=$work/gopath GOPROXY=file://$work/proxy GOFLAGS=-buildvcs=false
export GONOSUMDB='*' GOTOOLCHAIN=local CGO_ENABLED=0
cd "$work/app"
go version
# The program has the default address, so it gets a network of its own.
unshare --net --pid --fork --kill-child bash -ec "ip link set lo up; kvd --data-dir $work/data 2>$work/log &
  kvctl --timeout-ms 60000 put started 1 >/dev/null
  $steps"
