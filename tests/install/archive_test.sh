#!/usr/bin/env bash
# Makes the archive of a build, and runs it from a read-only folder with a space and a colon in its name, as another user where possible.
# Checks the links of the documentation, in the archive and in the files of the Debian package.
#
#   archive_test.sh BUILD_DIRECTORY
set -euo pipefail
tests=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'chmod -R u+w "$work"; rm -rf "$work"' EXIT
root="$work/my programs:1"
mkdir "$root"
tar -xzf "$("$tests/../../deploy/build-archive.sh" "$1" "$work")" -C "$root" --strip-components 1
DESTDIR=$work/package cmake --install "$1" --prefix /usr --component service >/dev/null
cp "$tests/main_job.sh" "$work"
chmod -R a+rX,a-w "$work"

for file in lib/libprofiler.so.0 LICENSE docs/README.md docs/operations/runbook.md licences/librocksdb-dev share/bash-completion/completions/kvctl share/zsh/site-functions/_kvctl; do
  [ -s "$root/$file" ] || { echo "not in the archive: $file"; exit 1; }
done
[ -s "$work/package/usr/share/doc/kvd/runbook.md" ] || { echo "not in the package: runbook.md"; exit 1; }
PYTHONPATH=$tests/../docs python3 -B "$tests/shipped_links.py" "$root" "$work/package/usr/share/doc/kvd"
outside=$(ldd "$root/bin/kvd" "$root/bin/kvctl" | grep '=>' | grep -vF "=> $root/" | grep -vE 'lib(c|m|mvec|dl|pthread|rt|resolv)\.so' || true)
[ -z "$outside" ] || { printf 'libraries outside of the archive:\n%s\n' "$outside"; exit 1; }

nm "$root/bin/kvd" | grep RunProgram >/dev/null || { echo "kvd has no function names for its stack traces"; exit 1; }
id=$(readelf --notes "$root/bin/kvctl" | sed -n 's/.*Build ID: //p')
symbols=$(mktemp -d)
tar -C "$symbols" -xzf "$("$tests/../../deploy/build-symbols.sh" "$1" "$symbols")"
nm "$symbols/.build-id/${id:0:2}/${id:2}.debug" | grep AddDebugCommand >/dev/null || { echo "no symbols for kvctl"; exit 1; }
rm -r "$symbols"

as_user=()
[ "$(id -u)" != 0 ] || as_user=(setpriv --reuid=54321 --regid=54321 --clear-groups)
"${as_user[@]}" env -i PATH=/usr/bin:/bin "$work/main_job.sh" "$root/bin/kvd"
