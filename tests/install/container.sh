#!/usr/bin/env bash
# Builds the image of deploy/container/Containerfile, and runs a job in it as the image's user. Needs root, but no
# container engine and no registry: buildah runs commands in a chroot, and a minimal Debian 13 replaces the base image.
#
#   container.sh DIRECTORY      with the archive, as deploy/build-release.sh leaves it
set -euo pipefail
artifacts=$(realpath -m "$1")
cd "$(dirname "$0")/../.."
source tests/tools/steps.sh
compgen -G "$artifacts/kvd-*-linux-*.tar.gz" >/dev/null || { echo "$0: no archive in $artifacts"; exit $NOT_RUN; }
deploy/install-packages.sh machines
minimal_debian trixie .build/bare-trixie
storage=$PWD/.build/container
rm -rf --one-file-system "$storage"
trap 'rm -rf --one-file-system "$storage"' EXIT
export BUILDAH_ISOLATION=chroot
buildah() { command buildah --root "$storage/root" --runroot "$storage/run" --storage-driver vfs "$@"; }

base=$(buildah from scratch)
buildah add --quiet "$base" .build/bare-trixie / >/dev/null
buildah commit --quiet --rm "$base" localhost/base >/dev/null
buildah build --pull-never --from localhost/base -t localhost/kvd -f deploy/container/Containerfile "$artifacts"
container=$(buildah from --pull-never localhost/kvd)
buildah copy --quiet --chmod 755 "$container" tests/install/main_job.sh /srv/ >/dev/null
# shellcheck disable=SC2016
buildah run "$container" -- sh -exc '[ "$(id -u)" = 748 ]; [ -w /var/lib/kvd ]; /srv/main_job.sh kvd'
echo "passed: the container image"
