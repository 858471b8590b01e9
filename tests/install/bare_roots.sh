#!/usr/bin/env bash
# Runs the archive and the clients for Python and Go in minimal roots of Debian 12 and 13, and the packages in that of this
# machine's release. Needs root.
#
#   bare_roots.sh DIRECTORY      with the archive and the packages, as deploy/build-release.sh leaves it
set -euo pipefail
artifacts=$(realpath "$1")
cd "$(dirname "$0")/../.."
source tests/tools/steps.sh
deploy/install-packages.sh machines
own_suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
root=$PWD/.build/bare-root
trap 'rm -rf --one-file-system "$root"' EXIT

# The mounts end with the command.
inside() {
  unshare --mount --pid --fork --kill-child env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin DEBIAN_FRONTEND=noninteractive \
    chroot "$root" bash -ec "mount -t proc proc /proc; $1"
}

for suite in bookworm trixie; do
  base=.build/bare-$suite
  minimal_debian "$suite" "$base"
  rm -rf --one-file-system "$root"
  cp -a "$base" "$root"
  cp -L /etc/hosts /etc/resolv.conf "$root/etc"
  cp "$artifacts"/kvd-*-linux-*.tar.gz "$artifacts"/*.deb tests/install/{main,clients}_job.sh "$root/srv"
  git ls-files -z client/{python,go} | tar -c --null -T - | tar -x -C "$root/srv"
  as_nobody='setpriv --reuid=nobody --regid=nogroup --clear-groups /srv/main_job.sh'
  inside "tar -xzf /srv/kvd-*.tar.gz -C /opt; $as_nobody /opt/kvd-*/bin/kvd"
  echo "passed: the archive on $suite"
  inside "apt-get update -qq"
  # The packages come before the clients, whose libraries could hide a missing dependency.
  if [ "$suite" = "$own_suite" ]; then
    inside "apt-get install -qqy /srv/kvd_*.deb /srv/kvctl_*.deb >/dev/null; $as_nobody /usr/bin/kvd"
    echo "passed: the packages on $suite"
  fi
  inside "HOME=/root /srv/clients_job.sh /opt/kvd-*/bin/kvd /srv/client"
  echo "passed: the wheel and the Go module on $suite"
done
