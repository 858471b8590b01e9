#!/usr/bin/env bash
# Builds kvd with conda-forge's current compiler and libraries, in .build/conda, and runs the tests there. Exit code 77 without
# micromamba. The arguments go to ctest.
set -euo pipefail
cd "$(dirname "$0")/../.."
source tests/tools/steps.sh
command -v micromamba >/dev/null || { echo "$0: skipped: micromamba is not on the PATH"; exit 77; }
deploy/install-packages.sh test
prefix=${KVD_CONDA_PREFIX:-$PWD/.build/conda-libraries}
if [ ! -e "$prefix/include/boost/beast.hpp" ] || [ ! -e "$prefix/include/expat.h" ] || [ ! -e "$prefix/lib/liblua5.4.a" ]; then
  micromamba create -qy -p "$prefix" -c conda-forge 'gxx>=16' 'cmake>=4.4' ninja pkg-config libgrpc libprotobuf libabseil rocksdb \
    prometheus-cpp cli11 spdlog isa-l libedit zstd lz4-c xxhash simdjson snappy bzip2 zlib openssl re2 c-ares jemalloc gflags xz \
    nlohmann_json gtest gmock benchmark libcurl expat libboost-headers
  # conda-forge has no static Lua. It is a C library without dependencies, so Debian's fits.
  architecture=$(gcc -print-multiarch)
  install -D -m 644 -t "$prefix/include/lua5.4" /usr/include/lua5.4/* "/usr/include/$architecture"/lua5.4-*.h
  cp "/usr/lib/$architecture"/liblua5.4.a "$prefix/lib"
fi
# Nor has it libpg_query.
install -D -m 644 -t "$prefix/include" /usr/include/pg_query.h
install -D -m 644 -t "$prefix/lib" "/usr/lib/$(gcc -print-multiarch)/libpg_query.a"
export PATH=$prefix/bin:$PATH CMAKE_PREFIX_PATH=$prefix CXX=c++
cmake --preset tests -B .build/conda -DKVD_WERROR=OFF >/dev/null
cmake --build .build/conda
echo "skipped: the tests that link with the released SDKs, which need Debian 12's libraries"
run_ctest .build/conda -E '^released_(programs|.*_sdk)_test$' "$@"
