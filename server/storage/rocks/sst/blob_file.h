// Verifies a blob file of RocksDB, whose public API has no function for that.
//
//   file   = header record* footer
//   header = 30 B: magic number, version, column family (4 B each), flags, compression (1 B each),
//            expiration range (16 B)
//   record = key size, value size, expiration (8 B each), CRC of these, CRC of key and value
//            (4 B each), key, value
//   footer = 32 B: magic number (4 B), number of records (8 B), expiration range (16 B), CRC (4 B)
//
// Numbers are little-endian. A CRC is a masked CRC-32C.
#pragma once

#include <rocksdb/file_system.h>
#include <rocksdb/status.h>

#include <cstdint>
#include <string>

namespace kvd::storage {

// Reads the whole file, which has `records` records according to the MANIFEST. Returns Corruption
// if any byte is wrong, or the error of a read. Blocks.
rocksdb::Status VerifyBlobFile(rocksdb::FileSystem* files, const std::string& path,
                               uint64_t records);

}  // namespace kvd::storage
