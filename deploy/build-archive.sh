#!/usr/bin/env bash
# Makes kvd-VERSION-linux-ARCH.tar.gz from a finished build on Debian, and prints its path. The archive has the programs with
# all their libraries but glibc, completions, documentation and licences.
#
#   deploy/build-archive.sh BUILD_DIRECTORY OUTPUT_DIRECTORY
set -euo pipefail
[ $# = 2 ] || { sed -n '2,5s/^# \{0,1\}//p' "$0" >&2; exit 2; }
source=$(cd "$(dirname "$0")/.." && pwd) build=$1 output=$2
umask 022
version=$("$build/bin/kvd" --version | cut -d ' ' -f 2)
name=kvd-$version-linux-$(uname -m)
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
root=$stage/$name

for component in server kvctl; do
  cmake --install "$build" --prefix "$root" --component $component --strip >/dev/null
done
# The documentation keeps its paths, by which its pages refer to each other.
mapfile -t documentation < <(grep '^[^#]' "$source/deploy/documentation.txt")
(cd "$source" && cp -r --parents --no-preserve=mode "${documentation[@]}" "$root")

# Libraries that are linked statically or consist of headers.
packages=(libabsl-dev libgrpc-dev libprotobuf-dev librocksdb-dev libcli11-dev liblua5.4-dev nlohmann-json3-dev
  libxxhash-dev libc6-dev)
# The name of Boost's package contains its version.
packages+=("$(dpkg-query -S /usr/include/boost/beast.hpp | sed 's/:.*//')")
# One copy of the C++ library serves both programs.
mv "$root/lib/kvd/libstdc++.so.6" "$root/lib"
rm -r "$root/lib/kvd" "$root/lib/kvctl"
# kvd loads this library for its first CPU profile.
profiler=$(g++ -print-file-name=libprofiler.so.0)
while read -r library; do
  case ${library##*/} in libc.so.* | libm.so.* | libmvec.so.* | libdl.so.* | libpthread.so.* | librt.so.* | libresolv.so.*) continue ;; esac
  case ${library##*/} in
    libstdc++.so.*) continue ;;
    libgcc_s.so.*) library=/lib/$(gcc -print-multiarch)/${library##*/} ;;
  esac
  install -m 644 "$library" "$root/lib"
  packages+=("$(dpkg-query -S "*/$(basename "$(realpath "$library")")" | sed -n '1s/:.*//p')")
done < <(echo "$profiler"; ldd "$build/bin/kvd" "$build/bin/kvctl" "$profiler" | awk '$2 == "=>" { print $3 }' | sort -u)
# Unlike RUNPATH, RPATH also applies to the libraries of libraries, and precedes LD_LIBRARY_PATH. kvd-worker is static.
for program in kvd kvctl; do
  patchelf --force-rpath --set-rpath "\$ORIGIN/../lib" "$root/bin/$program"
done

for package in "${packages[@]}"; do
  install -D -m 644 "/usr/share/doc/$package/copyright" "$root/licences/$package"
done
cp -rL /usr/share/common-licenses "$root/licences"
dpkg-query -W -f '${Package}: Debian source package ${source:Package} ${source:Version}\n' "${packages[@]}" |
  sort -u >"$root/licences/SOURCES"
# Debian's copyright file describes all of GCC.
cp /usr/share/doc/libstdc++6/copyright "$root/licences/libstdc++"
echo "libstdc++: $(g++ --version | sed -n 1p)" >>"$root/licences/SOURCES"
modules=$build/server/console_packages/node_modules
for package in @kurkle/color chart.js d3-dsv diff react react-dom scheduler; do
  [ -d "$modules" ] || break # The build has no web console.
  install -D -m 644 "$modules/$package"/LICENSE* "$root/licences/npm/$package"
  echo "npm/$package: npm package $package $(npm pkg get version --prefix "$modules/$package" | tr -d '"')" >>"$root/licences/SOURCES"
done

mkdir -p "$output"
tar -C "$stage" --sort=name --owner=0 --group=0 --numeric-owner -c "$name" | gzip -n >"$output/$name.tar.gz"
echo "$output/$name.tar.gz"
