# kvd's side of compare_mapreduce.sh, which sources this: one store, its data, and each job by kvctl. All that knows
# kvctl's words is here.
#
# Wants: what cluster.sh wants and gives; work, text, rows, rare, out, workers (0: as many as the store takes), measured.

kvd_prepare() {
  # What a user's own worker program is: a file, and the SDK's archive.
  g++ -std=c++20 -O2 -I mapreduce/include mapreduce/examples/native/words.cc \
    "$tree/mapreduce/worker/libkvd_mapreduce.a" -o "$work/words"
  kvd_flags=(--native-worker "words=$work/words")
  mkdir -p "$data"
  kvd_begin
  kvd_load
}
kvd_begin() {
  start_kvd 1
  await 60 kvd_ctl --timeout-ms 1000 status
}
# Lines of text in records of about 4 KB, a row of the table in each: what reads rows takes one a record. kvctl reads
# KEY tab VALUE with \n for the end of a line.
text_records() { # file
  mawk '{ value = value $0 "\\n" }
    length(value) > 4000 { print sprintf("text/%08d", ++n) "\t" value; value = "" }
    END { if (value != "") print sprintf("text/%08d", ++n) "\t" value }' "$1"
}
kvd_import() { kvd_ctl import --format raw --window 4096 -; }
kvd_load() {
  text_records "$text" | kvd_import
  kvd_ctl import "$rows" --format text --prefix r/ --name r
  on_kvd kvd-pipeline --workload load --keys "$get_keys" --in-flight 256 >/dev/null
  await 600 settled
}

run_job() { # arguments of kvctl job run
  local limits=()
  [ "$workers" = 0 ] || limits=(--concurrency "$workers")
  measured --server "${kvd_pids[1]}" --output "$work/job.json" -- \
    "$bin/kvctl" --connect "127.0.0.1:$(kvd_port 1)" -o json job run "$@" "${limits[@]}" 2>"$work/job.log" ||
    { cat "$work/job.log" >&2; return 1; }
}
fetch() { # the last job's rows, as KEY tab VALUE
  kvd_ctl job result "$(grep -oE '"job_id": "?[0-9]+' "$work/job.json" | head -1 | grep -oE '[0-9]+$')" --format text
}
run_word_count() { # what is not as the recipe has it
  run_job word-count --input prefix:text/ --output csv "$@"
  fetch | tr '\t' , >"$out"
}
kvd_word_count() { run_word_count; }
# The map function alone is the user's: what has an aggregator needs no other.
kvd_word_count_native() { run_word_count --map native:words; }
kvd_word_count_lua() { run_word_count --map lua:mapreduce/examples/lua/word_count.lua; }
# Into the database, shown at one instant, where all others write a file.
kvd_word_count_keys() {
  run_job word-count --input prefix:text/ --output prefix:counts/
  kvd_ctl export --format raw --prefix counts/ - 2>/dev/null | sed 's|^counts/||' | tr '\t' , >"$out"
}
kvd_grep() {
  run_job grep -p "pattern=$rare" --input prefix:text/ --output csv
  fetch | cut -f2 >"$out"
}
kvd_group_by() {
  run_job group-by -p key=1 -p value=2 -p delimiter=, --input prefix:r/ --output csv
  fetch | tr '\t' , >"$out"
}
# Its rows carry the keys of the records too.
kvd_sort() {
  run_job sort-by-value --input prefix:r/ --output csv
  fetch | cut -f1 >"$out"
}
kvd_empty() {
  local i
  for i in 1 2 3 4 5; do run_job copy --input prefix:none/ --allow-empty; done
  : >"$out"
}

# Gets at a rate: alone; beside processes of the idle class that only spin, which is what the machine allows; and beside
# jobs. These are there before it begins, since a client that starts takes the processors from all.
#
# The client comes first on its processor, as on a machine of its own. At normal priority its two threads wait for each
# other, and Linux lets a thread of the idle class run in between for up to a tick, 4 ms: that is the p99 then, whatever
# the store does.
get_keys=100000
gets() { # as
  on_kvd kvd --workload get --keys "$get_keys" --rate 2000 --in-flight 256 --warmup 1 --seconds "$get_seconds" |
    python3 tests/bench/mapreduce_table.py gets "$results" "$1"
}
open_jobs() { kvd_ctl job list --open | awk '$1 ~ /^[0-9]+$/ { print $1 }'; }
job_runs() { kvd_ctl job list --open | grep -q running; }
kvd_gets() {
  local i spinning=() bench_under=(chrt --fifo 5)
  gets idle
  for ((i = 0; i < cores; ++i)); do
    chrt --idle 0 sh -c 'while :; do :; done' &
    spinning+=($!)
  done
  gets "beside spinning"
  kill "${spinning[@]}"
  wait "${spinning[@]}" || true
  # A job takes over 5 ms for each MB.
  for ((i = (get_seconds + 3) * 200 / size + 2; i > 0; --i)); do
    kvd_ctl job submit word-count --input prefix:text/ --output csv >/dev/null
  done
  await 30 job_runs
  gets "during a job"
  job_runs || fail "the jobs ended before the gets"
  for i in $(open_jobs); do kvd_ctl job cancel "$i" >/dev/null 2>&1 || true; done  # some end by themselves
  : >"$out"
}
