#include "server/storage/rocks/newest_note.h"

#include <algorithm>
#include <string_view>

#include "proto/foundation/encoding/codec.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/rocks/rocks_adapters.h"

namespace kvd::storage {
namespace {

constexpr char kNewestName[] = "kvd.newest";

class NewestCollector : public rocksdb::TablePropertiesCollector {
 public:
  const char* Name() const override { return kNewestName; }

  rocksdb::Status AddUserKey(const rocksdb::Slice& slice, const rocksdb::Slice& /*value*/,
                             rocksdb::EntryType type, rocksdb::SequenceNumber /*sequence*/,
                             uint64_t /*file_size*/) override {
    std::string_view key(slice.data(), slice.size());
    if (type != rocksdb::kEntryRangeDeletion && IsVersionKey(key))
      newest_ = std::max(newest_, TimestampOf(key));
    return rocksdb::Status::OK();
  }

  rocksdb::Status Finish(rocksdb::UserCollectedProperties* properties) override {
    Writer(&(*properties)[kNewestName]).Fixed64(newest_.value());
    return rocksdb::Status::OK();
  }

  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }

 private:
  Timestamp newest_;
};

}  // namespace

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> NewNewestNotes() {
  return std::make_shared<CollectorFactory<NewestCollector>>();
}

bool MayHoldVersionAbove(const rocksdb::TableProperties& file, Timestamp timestamp) {
  auto note = file.user_collected_properties.find(kNewestName);
  if (note == file.user_collected_properties.end()) return true;
  Reader in(note->second);
  Timestamp newest(in.Fixed64());
  return !in.Done() || newest > timestamp;
}

}  // namespace kvd::storage
