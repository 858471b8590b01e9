#!/usr/bin/env bash
# Runs an installed kvd's demo, and checks a put, a query and a Lua job in it. Needs only bash and coreutils.
#
#   main_job.sh PATH_OF_KVD
set -euo pipefail
results=$(cd / && "$1" demo <<'END'
set -e
kvctl put greeting hello
echo "read: $(kvctl get greeting)"
kvctl job run query --input prefix:sales/ --select 'count(*)' --output prefix:rows/
echo "rows: $(kvctl export --format raw --prefix rows/ - 2>/dev/null | tr -dc '0-9\t' | cut -f 2)"
echo 'function map(key, value) emit("lines", "1") end' >"$KVD_DEMO/lines.lua"
kvctl job run --map "lua:$KVD_DEMO/lines.lua" --aggregator sum --input prefix:reviews/ --output prefix:count/
echo "lines: $(kvctl get count/lines)"
kvctl verify
END
) || { echo "$results"; exit 1; }
for line in 'read: hello' 'rows: 5000' 'lines: 1000'; do
  [[ $results$'\n' == *$'\n'"$line"$'\n'* ]] || { printf '%s\nmissing: %s\n' "$results" "$line"; exit 1; }
done
