#include "server/storage/rocks/garbage_notes.h"

#include <algorithm>
#include <map>
#include <string>
#include <string_view>

#include "proto/foundation/encoding/codec.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/rocks/rocks_adapters.h"

namespace kvd::storage {
namespace {

constexpr char kName[] = "kvd.garbage";

// Rows come in the order of their keys, a key's newest version first: a version can go once the
// safe point has reached the next newer one.
class Collector : public rocksdb::TablePropertiesCollector {
 public:
  const char* Name() const override { return kName; }

  rocksdb::Status AddUserKey(const rocksdb::Slice& slice, const rocksdb::Slice& /*value*/,
                             rocksdb::EntryType /*type*/, rocksdb::SequenceNumber /*sequence*/,
                             uint64_t /*file_size*/) override {
    std::string_view key(slice.data(), slice.size());
    if (!IsVersionKey(key)) return rocksdb::Status::OK();
    if (IsVersionOf(prefix_, key)) {
      Timestamp& first = first_of_[GroupOf(key)];
      first = first ? std::min(first, newer_) : newer_;
    } else {
      prefix_ = PrefixOf(key);
    }
    newer_ = TimestampOf(key);
    return rocksdb::Status::OK();
  }

  rocksdb::Status Finish(rocksdb::UserCollectedProperties* properties) override {
    std::string note;
    Writer out(&note);
    for (auto [group, first] : first_of_) {
      out.Fixed32(static_cast<uint32_t>(group.value()));
      out.Fixed64(first.value());
    }
    (*properties)[kName] = note;
    return rocksdb::Status::OK();
  }

  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }

 private:
  std::string prefix_;  // of the key now passing
  Timestamp newer_;     // its version that has passed last
  std::map<GroupId, Timestamp> first_of_;
};

}  // namespace

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> NewGarbageNotes() {
  return std::make_shared<CollectorFactory<Collector>>();
}

bool HoldsGarbage(const rocksdb::TableProperties& file,
                  const std::function<Timestamp(GroupId)>& safe_point) {
  auto note = file.user_collected_properties.find(kName);
  if (note == file.user_collected_properties.end()) return true;
  Reader in(note->second);
  while (!in.Done()) {
    GroupId group(in.Fixed32());
    Timestamp first(in.Fixed64());
    if (!in.ok() || first <= safe_point(group)) return true;
  }
  return false;
}

}  // namespace kvd::storage
