#!/usr/bin/env bash
# The workload whose profile guides the optimisation of a release: imports, reads, transactions, a watch, an export and jobs on
# the three stores of the demo.
#
#   deploy/train.sh PATH_OF_KVD
set -euo pipefail
"$1" demo >/dev/null <<'END'
set -eo pipefail
cd "$KVD_DEMO"
kvctl watch pair/1 >/dev/null &
awk 'BEGIN { for (n = 0; n < 200000; ++n) printf "pair/%d\t%0256d\n", n * 7919 % 200000, n }' | kvctl import --format raw -
kill $!
awk -F , -v OFS=, 'NR == 1 { print; next } { for (n = 0; n < 60; ++n) { $1 = n "-" NR; print } }' sales.csv >orders.csv
kvctl import orders.csv --prefix orders/ --key order
for client in 1 2 3 4 5 6 7 8; do
  awk -v seed=$client 'BEGIN {
    srand(seed)
    for (n = 0; n < 500; ++n) {
      for (read = 0; read < 8; ++read) print "get pair/" int(rand() * 200000)
      print "put pair/" int(rand() * 200000) " " n "\nput session/" n " " seed " --ttl-ms 500\ntxn \"incr counter/" n % 50 "\""
    }
  }' | kvctl shell &
  clients+=($!)
done
for client in "${clients[@]}"; do wait "$client"; done
kvctl export --prefix pair/ pairs.json
kvctl job run query --input prefix:orders/ --select 'shop, month(date), sum(amount), count()' --where 'quantity > 1'
kvctl job run word-count --input prefix:orders/ --output prefix:words/
kvctl job run grep -p pattern='Osaka,mug' --input prefix:orders/ --output prefix:found/
kvctl delete --prefix pair/1
# A program writes its profile when it exits normally. The demo then removes its pid file.
kill $(cat store-?.pid)
while compgen -G 'store-?.pid'; do sleep 0.1; done
END
