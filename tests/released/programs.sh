#!/usr/bin/env bash
# Unpacks the programs of a released version: kvd, kvctl, kvd-worker and libkvd_client.so.0.
#
#   programs.sh COMMIT DIRECTORY [NAME]    with a NAME, only that file
#
# They are taken from COMMIT/bin/*.xz in the folder that KVD_RELEASED names; without it from
# ../shared/released beside the repository. If that has none, from .build/released, where build.sh leaves them.
# Exit code 77, and a line that says so, if there are none or they cannot run here.
set -euo pipefail
commit=$1 directory=$2
root=$(cd "$(dirname "$0")/../.." && pwd)
released=${KVD_RELEASED:-$root/../shared/released}
[ -e "$released/$commit/bin/kvd.xz" ] || released=$root/.build/released
if [ ! -e "$released/$commit/bin/kvd.xz" ]; then
  echo "skipped: no programs of the released version $commit; tests/long.sh released builds them"
  exit 77
fi
unpacked=()
for packed in "$released/$commit"/bin/*.xz; do
  [ $# = 2 ] || [ "${packed##*/}" = "$3.xz" ] || continue
  program=$directory/$(basename "$packed" .xz)
  xz -dc "$packed" >"$program"
  chmod 755 "$program"
  unpacked+=("$program")
done
if missing=$(ldd "${unpacked[@]}" | grep 'not found'); then
  echo "skipped: the released version $commit needs Debian 12's libraries:${missing%%=>*}"
  exit 77
fi
