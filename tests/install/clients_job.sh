#!/usr/bin/env bash
# Installs the Python wheel and the Go module as their guides describe it for Debian, and checks a write and a query of each
# in an installed kvd's demo. Needs root, and installs packages: run it in a minimal root.
#
#   clients_job.sh PATH_OF_KVD DIRECTORY      with the folders python and go of client/
set -euo pipefail
kvd=$1 clients=$2 work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
apt-get install -qqy --no-install-recommends python3-{venv,setuptools,wheel,grpcio,protobuf} \
  golang-go golang-google-{grpc,protobuf}-dev >/dev/null

python3 -m venv --system-site-packages venv
venv/bin/pip wheel --quiet --no-index --no-build-isolation --no-deps "$clients/python"
venv/bin/pip install --quiet --no-index kvd-*.whl
cat >job.py <<'END'
import kvd

with kvd.connect() as db:
    db.put("greeting", "hello")
    print("python:", db.get("greeting").decode(), db.sql("SELECT count(*) FROM sales").all())
END

cat >job.go <<'END'
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"kvd"
)

func main() {
	db, err := kvd.Connect(kvd.Config{Addresses: strings.Split(os.Getenv("KVCTL_CONNECT"), ",")})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()
	visits, err := db.Increment(context.Background(), "visits", 1)
	if err != nil {
		log.Fatal(err)
	}
	result, err := db.SQL(context.Background(), "SELECT count(*) FROM sales")
	if err != nil {
		log.Fatal(err)
	}
	rows, err := result.All()
	fmt.Println("go:", visits, rows, err)
}
END
"$clients/go/debian-go.sh" build -o job job.go

results=$("$kvd" demo <<<"$work/venv/bin/python $work/job.py && $work/job") || { echo "$results"; exit 1; }
for line in 'python: hello [(5000,)]' 'go: 1 [[5000]] <nil>'; do
  [[ $results$'\n' == *$'\n'"$line"$'\n'* ]] || { printf '%s\nmissing: %s\n' "$results" "$line"; exit 1; }
done
