#!/usr/bin/env bash
# Runs the go command offline, with this module as the package "kvd" and with Debian's libraries.
#
#   client/go/debian-go.sh build -o app main.go
#   cd client/go && ./debian-go.sh test ./...
set -euo pipefail
module=$(dirname "$(realpath "$0")")
# Go's cache depends on this path, so it is stable for each checkout.
gopath=${XDG_CACHE_HOME:-$HOME/.cache}/kvd/gopath-$(cksum <<<"$module" | cut -d ' ' -f 1)
mkdir -p "$gopath/src"
ln -sT "$module" "$gopath/src/kvd" 2>/dev/null || [ "$gopath/src/kvd" -ef "$module" ] ||
  { echo "$0: cannot link $gopath/src/kvd to $module" >&2; exit 1; }
here=$(pwd -P)
[[ $here/ != "$module"/* ]] || cd "$gopath/src/kvd${here#"$module"}"
# Only the race detector needs a C compiler.
[[ " $* " == *" -race "* ]] || export CGO_ENABLED=${CGO_ENABLED:-0}
GO111MODULE=off GOFLAGS='' GOPATH=$gopath:/usr/share/gocode exec go "$@"
