// Opens a RocksDB database with any version of the library.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/version.h>

#include <memory>
#include <string>

namespace kvd::raft {

// RocksDB 11 has removed the overload with a raw pointer, and RocksDB 9 has no other.
inline rocksdb::Status OpenDatabaseIn(const std::string& directory, const rocksdb::Options& options,
                                      std::unique_ptr<rocksdb::DB>* db) {
#if ROCKSDB_MAJOR >= 10
  return rocksdb::DB::Open(options, directory, db);
#else
  rocksdb::DB* raw = nullptr;
  rocksdb::Status status = rocksdb::DB::Open(options, directory, &raw);
  db->reset(raw);
  return status;
#endif
}

}  // namespace kvd::raft
