# What kvd is held against in compare_mapreduce.sh, which sources this: SYSTEM_prepare installs a system, or fails;
# SYSTEM_JOB does a job, if the system has a way to, and leaves its rows in files that begin with $out.
#
# Wants: work (a directory that others may read), text, rows (files), rare (a word), cores, threads (0: as many as it
# takes by itself), measured, await.

gnu_prepare() { :; }
gnu_word_count() {
  measured --output "$out" -- bash -c "tr ' ' '\n' <'$text' | sort -T '$work' | uniq -c"
  # "   12 word" -> "word,12"
  mawk '{ print $2 "," $1 }' "$out" >"$work/turned"
  mv "$work/turned" "$out"
}
gnu_grep() { measured --output "$out" -- grep -F "$rare" "$text"; }
gnu_sort() { measured --output "$out" -- sort -T "$work" "$rows"; }

mawk_prepare() { command -v mawk >/dev/null; }
mawk_word_count() {
  measured --output "$out" -- \
    mawk '{ for (i = 1; i <= NF; ++i) ++n[$i] } END { for (word in n) print word "," n[word] }' "$text"
}
mawk_grep() { measured --output "$out" -- mawk "/$rare/" "$text"; }
mawk_group_by() {
  measured --output "$out" -- \
    mawk -F, '{ sum[$1] += $2 } END { for (group in sum) printf "%s,%.0f\n", group, sum[group] }' "$rows"
}

duckdb_prepare() {
  { command -v npm >/dev/null || deploy/install-packages.sh node; } &&
    npm install --no-audit --no-fund --prefix "$work/node" @duckdb/node-api >"$work/npm.log" 2>&1
}
in_duckdb() { # a query
  NODE_PATH=$work/node/node_modules measured --ready -- node tests/bench/mapreduce/duckdb_query.cjs "$work" "$threads" \
    "COPY ($1) TO '$out' (FORMAT csv, HEADER false, QUOTE '')"
}
csv() { # file, columns, delimiter: said, not guessed
  echo "read_csv('$1', columns = {$2}, delim = '$3', quote = '', escape = '', header = false, auto_detect = false)"
}
duckdb_word_count() {
  in_duckdb "SELECT word, count(*) FROM
    (SELECT unnest(string_split(line, ' ')) AS word FROM $(csv "$text" "'line': 'VARCHAR'" '|')) GROUP BY word"
}
duckdb_grep() { in_duckdb "SELECT line FROM $(csv "$text" "'line': 'VARCHAR'" '|') WHERE contains(line, '$rare')"; }
duckdb_group_by() {
  in_duckdb "SELECT name, sum(value) FROM $(csv "$rows" "'name': 'VARCHAR', 'value': 'BIGINT'" ,) GROUP BY name"
}
duckdb_sort() { in_duckdb "SELECT line FROM $(csv "$rows" "'line': 'VARCHAR'" '|') ORDER BY line"; }

mrmpi_prepare() {
  deploy/install-packages.sh mrmpi &&
    mpicxx -std=c++20 -O2 tests/bench/mapreduce/mrmpi_jobs.cc -o "$work/mrmpi_jobs" -lMapReduceMPI
}
in_mrmpi() { # job, file; a process for each core
  local as_root=()
  [ "$(id -u)" != 0 ] || as_root=(--allow-run-as-root)
  measured -- mpirun "${as_root[@]}" --oversubscribe -np "$cores" "$work/mrmpi_jobs" "$1" "$2" "$out" "$work"
}
mrmpi_word_count() { in_mrmpi word-count "$text"; }
mrmpi_group_by() { in_mrmpi group-by "$rows"; }
mrmpi_sort() { in_mrmpi sort "$rows"; }

# A cluster of its own, with Debian's settings but for the memory of a sort or hash table.
postgres_pid= postgres_bin=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1) as_postgres=()
postgres_prepare() {
  { [ -x $postgres_bin/postgres ] || deploy/install-packages.sh postgres; } && mkdir "$work/pg" || return 1
  # It does not run as root.
  if [ "$(id -u)" = 0 ]; then
    as_postgres=(setpriv --reuid postgres --regid postgres --clear-groups)
    chown postgres "$work/pg"
  fi
  "${as_postgres[@]}" $postgres_bin/initdb --no-sync -D "$work/pg/data" -A trust -U postgres --locale=C >"$work/pg.log" 2>&1 || return 1
  postgres_start
  in_psql "CREATE TABLE text (line text); CREATE TABLE rows (name text, value bigint)" &&
    in_psql "COPY text FROM '$text'" && in_psql "COPY rows FROM '$rows' (FORMAT csv)" && in_psql "VACUUM ANALYZE"
}
in_psql() { (cd / && psql -h "$work/pg" -U postgres -qAt -c "$1"); }
postgres_start() {
  "${as_postgres[@]}" $postgres_bin/postgres -D "$work/pg/data" -k "$work/pg" -c listen_addresses= -c work_mem=256MB \
    >>"$work/pg.log" 2>&1 &
  postgres_pid=$!
  await 60 in_psql "SELECT 1"
}
postgres_stop() {
  [ -n "$postgres_pid" ] || return 0
  kill -INT "$postgres_pid" 2>/dev/null || true  # without waiting for clients
  wait "$postgres_pid" 2>/dev/null || true
  postgres_pid=
}
in_postgres() { # a query
  measured --server "$postgres_pid" -- psql -h "$work/pg" -U postgres -q -c "COPY ($1) TO '$out' (FORMAT csv)"
}
postgres_word_count() {
  in_postgres "SELECT word, count(*) FROM text, unnest(string_to_array(line, ' ')) AS word GROUP BY word"
}
postgres_grep() { in_postgres "SELECT line FROM text WHERE line LIKE '%$rare%'"; }
postgres_group_by() { in_postgres "SELECT name, sum(value) FROM rows GROUP BY name"; }
postgres_sort() { in_postgres "SELECT name, value FROM rows ORDER BY name, value::text"; }
