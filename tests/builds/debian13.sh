#!/usr/bin/env bash
# Runs the README's two commands on a copy of this checkout in a minimal Debian 13 root. Leaves the quick start's programs in
# .build/debian13/bin, changed so that they run from here. Needs root.
set -euo pipefail
cd "$(dirname "$0")/../.."
source tests/tools/steps.sh
deploy/install-packages.sh machines
root=$PWD/.build/debian13/root
minimal_debian trixie "$root"
cp -L /etc/hosts /etc/resolv.conf "$root/etc"
tests/tools/copy_toolchain.sh "$root"
# npm reaches its registry as it does on this machine.
install -D -m 644 -t "$root/root" /etc/ssl/certs/ca-certificates.crt
printf 'registry=%s\ncafile=/root/ca-certificates.crt\n' "$(npm config get registry)" >"$root/root/.npmrc"
mkdir -p "$root/src"
git ls-files -z | tar -c --null -T - | tar -x -C "$root/src"
# The mounts and the processes end with the command. A root that is a mount point lets the tests make namespaces.
# shellcheck disable=SC2016
unshare --mount --pid --fork --kill-child bash -ec '
  mount --bind "$0" "$0"; mount --rbind /dev "$0/dev"; mount --rbind /sys "$0/sys"; mount -t proc proc "$0/proc"
  env -i HOME=/root LANG=C.UTF-8 PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin chroot "$0" bash -ec "
    cd /src; deploy/quickstart.sh; deploy/quickstart.sh clean; tests/run.sh"' "$root"

programs=.build/debian13/bin
install -D -t $programs "$root"/src/.build/release/bin/{kvd,kvctl,kvd-worker}
libraries=$root/usr/lib/$(gcc -print-multiarch)
for program in kvd kvctl; do
  patchelf --set-interpreter "$libraries"/ld-linux-*.so.? $programs/$program
  patchelf --force-rpath --set-rpath "$root/src/.build/release/lib/$program:$libraries" $programs/$program
done
