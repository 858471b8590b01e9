#include "server/storage/rocks/rocks_addition.h"

#include <filesystem>
#include <utility>

#include "server/storage/rocks/rocks_adapters.h"

namespace kvd::storage {

RocksAddition::RocksAddition(const rocksdb::Options& options, std::string path)
    : path_(std::move(path)),
      // The file stays in the page cache: new data is likely to be read.
      writer_(std::make_unique<rocksdb::SstFileWriter>(rocksdb::EnvOptions(options), options,
                                                       /*column_family=*/nullptr,
                                                       /*invalidate_page_cache=*/false)) {}

absl::StatusOr<std::unique_ptr<Staging>> RocksAddition::Open(const rocksdb::Options& options,
                                                             std::string path) {
  std::unique_ptr<RocksAddition> addition(new RocksAddition(options, std::move(path)));
  absl::Status opened = Convert(addition->writer_->Open(addition->path_));
  if (!opened.ok()) return opened;
  return addition;
}

RocksAddition::~RocksAddition() {
  writer_.reset();
  std::error_code ignored;
  std::filesystem::remove(path_, ignored);
}

absl::Status RocksAddition::Put(std::string_view key, std::string_view value) {
  return Convert(writer_->Put(S(key), S(value)));
}

absl::Status RocksAddition::Finish() {
  if (writer_ == nullptr) return absl::OkStatus();
  return Convert(std::exchange(writer_, nullptr)->Finish(&info_));
}

}  // namespace kvd::storage
