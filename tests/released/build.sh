#!/usr/bin/env bash
# Builds the programs of a released version from git history into .build/released, unless programs.sh finds them already.
#
#   build.sh COMMIT
#
# Exit code 77 if the clone does not have the commit, or if the programs that were found cannot run here.
set -euo pipefail
commit=$1
cd "$(dirname "$0")/../.."
home=$PWD/.build/released/$commit
rm -rf "$home/unpacked"
mkdir -p "$home/unpacked"
trap 'rm -rf "$home/unpacked"' EXIT
status=0
tests/released/programs.sh "$commit" "$home/unpacked" || status=$?
if [ $status != 77 ] || [ -e "$home/unpacked/kvd" ]; then exit $status; fi
git cat-file -e "$commit^{commit}" 2>/dev/null || { echo "$0: this clone has no commit $commit; run git fetch --unshallow"; exit 77; }

# A clone, because the programs report the commit that they were built from. An interrupted build resumes in it.
[ -e "$home/source" ] || git clone --quiet --shared --no-checkout . "$home/source"
cd "$home/source"
git -c advice.detachedHead=false checkout --quiet "$commit"
deploy/install-packages.sh build
# These versions were written for Debian's own compiler, which their script has installed.
CXX=/usr/bin/g++ cmake --preset release >/dev/null
cmake --build .build/release --target kvd kvctl kvd-worker kvd_client_shared
for program in .build/release/bin/{kvd,kvctl,kvd-worker} "$(find .build/release -name libkvd_client.so.0 -print -quit)"; do
  xz -1 -c "$program" >"$home/unpacked/${program##*/}.xz"
done
cd "$home"
rm -rf bin source
mv unpacked bin
