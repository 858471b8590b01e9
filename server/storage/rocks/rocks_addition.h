// Sorted pairs in one SST file, for an ingestion that keeps the other keys of its range.
#pragma once

#include <rocksdb/options.h>
#include <rocksdb/sst_file_writer.h>

#include <memory>
#include <string>
#include <string_view>

#include "server/storage/engine/engine.h"

namespace kvd::storage {

class RocksAddition final : public Staging {
 public:
  static absl::StatusOr<std::unique_ptr<Staging>> Open(const rocksdb::Options& options,
                                                       std::string path);
  // Removes the file. An ingestion has linked it under another name.
  ~RocksAddition() override;

  absl::Status Put(std::string_view key, std::string_view value) override;
  absl::Status Finish() override;
  // Requires: Finish has succeeded.
  const rocksdb::ExternalSstFileInfo& info() const { return info_; }

 private:
  RocksAddition(const rocksdb::Options& options, std::string path);

  const std::string path_;
  rocksdb::ExternalSstFileInfo info_;
  std::unique_ptr<rocksdb::SstFileWriter> writer_;  // null once finished
};

}  // namespace kvd::storage
