#!/usr/bin/env bash
# Unpacks etcd 3.5 from Debian 13 into .build/etcd35, and prints the path of the program. It also runs on Debian 12.
# Uses this machine's Debian mirror, and changes nothing outside that directory.
set -euo pipefail
cd "$(dirname "$0")/../../.."
home=$PWD/.build/etcd35
if [ ! -x "$home/usr/bin/etcd" ]; then
  mkdir -p "$home/lists/partial"
  # shellcheck disable=SC2016 # a format of apt-get's
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror trixie main" >"$home/sources.list"
  apt=(apt-get -qq -o "Dir::Etc::SourceList=$home/sources.list" -o Dir::Etc::SourceParts=- -o "Dir::State::Lists=$home/lists"
    -o "Dir::Cache=$home")
  (cd "$home" && "${apt[@]}" update && "${apt[@]}" download etcd-server && dpkg-deb -x etcd-server_*.deb .) >&2
fi
echo "$home/usr/bin/etcd"
