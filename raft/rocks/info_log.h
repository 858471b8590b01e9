// RocksDB's own log of a database, the file LOG. RocksDB also logs during writes and reads, which
// run on loops. Such lines wait in memory, and the next line of another thread writes them.
#pragma once

#include <rocksdb/options.h>

#include <memory>
#include <string>

namespace kvd::raft {

// For `options.info_log`. Null if the file cannot be created.
std::shared_ptr<rocksdb::Logger> NewInfoLog(const std::string& directory,
                                            const rocksdb::Options& options);

}  // namespace kvd::raft
