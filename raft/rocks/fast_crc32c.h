// Debian builds RocksDB without SSE 4.2, so its CRC-32C of each byte of the Raft log is computed in
// software. A program that links RocksDB's archive has the linker redirect these calls here
// (deploy/cmake/static_link.cmake).
#pragma once

#include <cstddef>
#include <cstdint>

namespace kvd::raft {

// The same result as rocksdb::crc32c::Extend. Pure.
uint32_t ExtendCrc32c(uint32_t crc, const char* data,
                      size_t size) asm("__wrap__ZN7rocksdb6crc32c6ExtendEjPKcm");

}  // namespace kvd::raft
