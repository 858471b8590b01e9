#!/usr/bin/env bash
# Runs the tests that are too slow for every change, on the build of tests/run.sh. All steps, or those named; a step that
# fails is named, and the others still run. The numbers below apply with KVD_FULL=1; by default, a step has a quarter of
# its seeds or minutes. KVD_SEED sets the first seed, which otherwise changes with the committed code of the product.
#
#   tests/long.sh [seeds] [worlds] [jobs] [cores] [mutants] [nemesis] [kills] [places] [fuzz] [scale] [manual] [fetch]
#                 [model] [python] [sql] [backup] [endurance] [released] [release] [container] [debian13] [current]
#                 [standby] [minio] [aws] [mixed] [arm64] [differential] [robustness] [clients] [patroni] [kubernetes]
#                 [go] [tuples] [slow]
#
#   slow      the CTest tests in tests/slow_tests.txt
#   seeds     20,000 seeds of the simulated cluster, with the coverage that they must have
#   worlds    5,000 seeds of clusters that look after themselves
#   standby   5,000 seeds of two clusters that follow each other
#   jobs      15,000 seeds of simulated MapReduce jobs, and 100 jobs on real stores under faults
#   cores     100,000 seeds of bare cores
#   mutants   every planted bug is found
#   nemesis   50 minutes of faults on real stores, one a minute
#   kills     1,000 kills of a store under load
#   places    750 places of a stopped store's files damaged, of them 500 flipped bits
#   fuzz      every fuzz target for five minutes
#   scale     the controller of 4,000 stores, 32,000 groups and 4,000,000 shards
#   manual    docs/operations, with the packages, on minimal Debian machines
#   fetch     a program that takes the SDK from this repository with FetchContent, and runs on a store
#   model     an hour of random operations of all features, compared with a reference model
#   python    the tests of the Python client with conda-forge's current packages, and more faults
#   go        the Go client under more faults, and its tests with the Go and the libraries of a minimal Debian 13
#   tuples    all clients encode random tuples as npm's fdb-tuple does
#   sql       20,000 random queries equal PostgreSQL's results, and TPC-H DuckDB's; joins with a frequent key
#   backup    a cluster under load and faults is destroyed, and restored from rclone's S3 server; at most 60 s are lost
#   minio     a schedule's retention and a restore in a versioned bucket of MinIO
#   aws       the identity and the endpoints of 2,000 generated configurations are those of botocore
#   endurance a cluster with 2 GB restarts, replaces a disk, grows and drains under load, and loses no write; an hour of churn
#
# of other builds:
#
#   released  the tests that run released programs; builds those from git history if this machine has none
#   release   the artifacts of deploy/build-release.sh run on minimal Debian 12 and 13
#   container the image of the Containerfile is built from these artifacts, and runs a job
#   debian13  the README's two commands on a minimal Debian 13
#   current   all tests with conda-forge's current compiler and libraries; not run without micromamba
#   mixed     data directories move between this build and those of the two steps above, in one cluster
#   arm64     a cross build, with the unit tests and a job under qemu-user
#
# and of etcd's API:
#
#   differential  a million random requests get the same answers from etcd and from three stores
#   robustness    320 faults under clients and watches, whose history is checked
#   clients       npm's etcd3, etcdctl check, and automatic compaction by revision
#   patroni       a fail-over of PostgreSQL while a store is down
#   kubernetes    Kubernetes' API server and controllers keep their state in three stores, and survive a promotion; its scheduler
#                 spreads kvd's pods; the Helm chart is installed, rolled out, resized and upgraded under writes
set -uo pipefail
cd "$(dirname "$0")/.." || exit
source tests/tools/steps.sh
show_help "${1:-}"
bin=.build/tests/tests
seed=${KVD_SEED:-$(source_seed)}

# part N: prints the share of N seeds or minutes that this run uses.
part() { if [ "${KVD_FULL:-}" = 1 ]; then echo "$1"; else echo $((($1 + 3) / 4)); fi; }

# soak FIRST SEEDS PROGRAM [ARGUMENT ...]: runs two halves of the seeds at the same time. A full run uses one process, because
# the check that each rare fault has happened needs all seeds.
soak() {
  local half=$(($(part "$2") / 2)) status=0 other
  [ "${KVD_FULL:-}" != 1 ] || { "${@:3}" --first "$1" --seeds "$2"; return; }
  "${@:3}" --first "$1" --seeds $half &
  other=$!
  "${@:3}" --first $(($1 + half)) --seeds $half || status=1
  wait $other && return $status
}

step_slow() { run_ctest .build/tests -R "$(slow_tests)"; }
step_seeds() { soak "$seed" 20000 $bin/sim/soak; }
step_worlds() {
  soak "$seed" 5000 $bin/sim/world_soak && soak "$seed" 10000 $bin/sim/world_soak --bulk &&
    soak "$seed" 10000 $bin/sim/world_soak --upgrade &&
    KVD_SMALL_BUDGETS=1 soak "$seed" 2000 $bin/sim/world_soak --backups
}
step_standby() {
  local status=0 other
  $bin/sim/standby_soak --first "$seed" --seeds "$(part 2500)" &
  other=$!
  KVD_SMALL_BUDGETS=1 $bin/sim/standby_soak --first $((seed + 2500)) --seeds "$(part 2500)" || status=1
  wait $other && return $status
}
step_jobs() {
  local kind
  for kind in 0 1 2; do
    soak $((kind * 1000000000 + seed)) 5000 $bin/mapreduce/coordinator/jobs_soak || return
  done
  $bin/cluster/job_chaos --seed "$seed" --runs "$(part 100)"
}
step_python() { KVD_FAULT_ROUNDS=10 tests/python/current_packages.sh; }
step_go() {
  KVD_FAULT_ROUNDS=10 /usr/bin/python3 -B -m pytest tests/go/go_faults_test.py && tests/go/debian13.sh &&
    tests/go/fresh_module.sh
}
step_tuples() { tests/python/tuple_differential.sh; }
step_sql() {
  tests/sql/differential.py --first "$seed" --seeds "$(part 40)" &&
    tests/sql/differential.py --first $((seed + 40)) --seeds 2 --queries 200 --constants 0 --stores 3 &&
    KVD_TEST_LONG=1 KVD_BIN=$PWD/.build/tests/bin PYTHONPATH=tests/sql:tests/operations:tests/released \
      /usr/bin/python3 -B -m unittest -v sql_tpch_test sql_skew_test sql_mutation_test
}
# Debian 12's rclone has no S3 server. Without a newer one on the PATH, micromamba installs conda-forge's.
step_backup() {
  local home=$PWD/.build/rclone
  local PATH=$home/bin:$PATH
  rclone serve s3 --help 2>/dev/null | grep -e --auth-key >/dev/null || micromamba create -qy -p "$home" -c conda-forge rclone ||
    { echo "$0: put rclone 1.65 or later, or micromamba, on the PATH" >&2; return 1; }
  KVD_TEST_LONG=1 KVD_BIN=$PWD/.build/tests/bin PYTHONPATH=tests/backup:tests/operations:tests/released \
    /usr/bin/python3 -B -m unittest -v disaster_test
}
step_minio() {
  local home=$PWD/.build/minio
  local PATH=$home/bin:$PATH
  command -v minio >/dev/null || micromamba create -qy -p "$home" -c conda-forge minio-server minio-client ||
    { echo "$0: put minio and mc, or micromamba, on the PATH" >&2; return 1; }
  KVD_BIN=$PWD/.build/tests/bin PYTHONPATH=tests/backup:tests/operations:tests/released /usr/bin/python3 -B -m unittest -v minio_test
}
step_cores() { soak "$seed" 100000 $bin/raft/core_chaos; }
step_mutants() {
  if [ "${KVD_FULL:-}" = 1 ]; then tests/mutants/mutants.py; else tests/mutants/mutants.py --quarter $((seed % 4)); fi
}
step_nemesis() { $bin/cluster/nemesis --seed "$seed" --runs "$(part 50)" --seconds 60; }
step_kills() { $bin/cluster/kill_loop --seed "$seed" --loops "$(part 1000)"; }
step_places() { $bin/cluster/bit_flips --seed "$seed" --places "$(part 750)"; }
step_scale() { $bin/shardctrler/scale 4000 32000 4000000; }
step_manual() {
  deploy/install-packages.sh machines &&
    KVD_BIN=$PWD/.build/tests/bin PYTHONPATH=tests/operations:tests/released /usr/bin/python3 -B tests/docs/manual.py
}
step_fetch() {
  cmake -G Ninja -S tests/install/fetched -B .build/fetched -DCMAKE_BUILD_TYPE=None -DKVD_URL="file://$PWD" &&
    cmake --build .build/fetched &&
    .build/tests/bin/kvd demo <<<".build/fetched/app \${KVCTL_CONNECT%%,*}" | grep -x 'visits: 1'
}
step_released() {
  local folder
  for folder in tests/released/*/; do
    [ ! -e "$folder/interface.txt" ] || tests/released/build.sh "$(basename "$folder")" || return
  done
  run_ctest .build/tests -R '^(released_|diagnosis_test|types_test)'
}
step_container() { tests/install/container.sh .build/artifacts; }
step_release() {
  rm -rf .build/artifacts
  deploy/build-release.sh .build/artifacts && (cd .build/artifacts && sha256sum --quiet -c SHA256SUMS) &&
    tests/install/bare_roots.sh .build/artifacts
}
step_debian13() { tests/builds/debian13.sh; }
step_current() { tests/builds/current_libraries.sh; }
step_mixed() {
  local builds=() missing=() build
  for build in .build/{tests,debian13,conda}/bin; do
    if [ -x "$build/kvd" ]; then builds+=("$build"); else missing+=("$build"); fi
  done
  [ ${#builds[@]} -lt 2 ] || KVD_BUILDS=$(IFS=:; echo "${builds[*]}") KVD_BIN=$PWD/.build/tests/bin PYTHONPATH=tests/operations:tests/released \
    /usr/bin/python3 -B tests/builds/mixed_test.py || return
  [ ${#missing[@]} = 0 ] || not_run "not built: ${missing[*]}"
}
step_arm64() { python3 tests/released/ports.py tests/builds/arm64.sh; }
# The history and the backups of the churn need 20 minutes to reach their final size.
step_endurance() { tests/bench/run.py endurance churn minutes=$((20 + $(part 40))); }
step_model() { tests/model/run.sh --first "$seed" --minutes "$(part 60)"; }
step_fuzz() { FUZZ_SECONDS=$(part 300) tests/sanitizers.sh fuzz; }
# Requests go one after the other, so the data is kept in memory, where a sync takes no time.
step_differential() {
  TMPDIR=/dev/shm tests/etcd/run.sh differential --first "$seed" --seeds 10 --requests "$(part 100000)" --parallel 2
}
step_robustness() { tests/etcd/run.sh robustness --first "$seed" --seeds "$(part 10)" --rounds 4; }
step_clients() {
  tests/etcd/run.sh node_client && tests/etcd/run.sh etcdctl_check &&
    KVD_TEST_LONG=1 tests/etcd/run.sh python_client
}
step_patroni() { deploy/install-packages.sh patroni && tests/etcd/run.sh patroni; }
# Debian has no Kubernetes server. Without one on the PATH, micromamba installs conda-forge's.
step_kubernetes() {
  local home=$PWD/.build/kubernetes
  local PATH=$PATH:$home/bin
  type kube-apiserver kubectl helm >/dev/null 2>&1 ||
    micromamba create -qy -p "$home" -c conda-forge kubernetes-server=1.34 kubernetes-client=1.34 kubernetes-helm ||
    { echo "$0: put Kubernetes' servers, kubectl and helm, or micromamba, on the PATH" >&2; return 1; }
  helm template kvd deploy/helm | diff - deploy/kubernetes/kvd.yaml || return
  deploy/install-packages.sh machines && tests/etcd/run.sh kubernetes && tests/etcd/run.sh scheduler &&
    KVD_BIN=$PWD/.build/tests/bin PYTHONPATH=tests/standby:tests/etcd:tests/operations:tests/released \
      /usr/bin/python3 -B -m unittest -v kubernetes_failover_test &&
    KVD_BIN=$PWD/.build/tests/bin PYTHONPATH=tests/etcd:tests/operations:tests/released \
      /usr/bin/python3 -B tests/kubernetes/deployment_test.py
}
# Debian 12's botocore knows neither configured endpoints nor the newer partitions.
step_aws() {
  local home=$PWD/.build/botocore
  [ -x "$home/bin/python" ] || micromamba create -qy -p "$home" -c conda-forge botocore || return
  KVD_BACKUP_TESTS=$bin/backup/backup_tests "$home/bin/python" -B tests/backup/botocore_test.py
}

run_steps "" "slow seeds worlds standby jobs cores mutants nemesis kills places fuzz scale manual fetch model python go tuples sql backup minio aws
  endurance released release container debian13 current mixed arm64 differential robustness clients patroni kubernetes" "$@"
