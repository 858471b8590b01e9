#!/usr/bin/env bash
# Copies this machine's GCC, CMake and Node.js into a minimal Debian root, at the same paths. Debian's are too old for kvd.
#
#   copy_toolchain.sh ROOT
set -euo pipefail
root=$1
copy() { tar -C / -c "${1#/}" | tar -C "$root" -x --keep-directory-symlink; }
cmake=$(dirname "$(realpath "$(command -v cmake)")")/..
npm=$(dirname "$(realpath "$(command -v npm)")")/..
gcc=$(g++ -print-search-dirs | sed -n 's/^install: //p')../../../..
for folder in "$gcc" "$cmake" "$npm"; do
  folder=$(realpath "$folder")
  [ "$folder" != /usr ] || { echo "$0: the tools must be installed outside of /usr/bin" >&2; exit 1; }
  copy "$folder"
done
for program in cc c++ gcc g++ gcc-ar gcc-nm gcc-ranlib cmake cpack ctest node npm; do
  program=$(command -v $program)
  copy "$program"
  [ "${program%/*}" = /usr/local/bin ] || ln -sf "$program" "$root/usr/local/bin"
done
dirname "$(realpath "$(g++ -print-file-name=libstdc++.so)")" >"$root/etc/ld.so.conf.d/gcc.conf"
chroot "$root" ldconfig
