#include "server/storage/rocks/blob_note.h"

#include <string>
#include <utility>
#include <vector>

#include "proto/foundation/encoding/codec.h"
#include "server/storage/rocks/rocks_adapters.h"

namespace kvd::storage {
namespace {

// The note is a list of runs of consecutive blobs: the last key of a run, then its bytes.
constexpr char kBlobNoteName[] = "kvd.blobs";
constexpr uint64_t kBlobRunsPerFile = 128;

// A reference is a type (1 B), then the file number, the offset and the size as varints.
uint64_t ReferencedBytes(const rocksdb::Slice& reference) {
  Reader in(reference.ToStringView());
  in.Byte();
  in.Varint();
  in.Varint();
  return in.Varint();
}

class BlobNoteCollector : public rocksdb::TablePropertiesCollector {
 public:
  const char* Name() const override { return kBlobNoteName; }

  rocksdb::Status AddUserKey(const rocksdb::Slice& key, const rocksdb::Slice& value,
                             rocksdb::EntryType type, rocksdb::SequenceNumber /*sequence*/,
                             uint64_t /*file_size*/) override {
    if (type != rocksdb::kEntryBlobIndex) return rocksdb::Status::OK();
    runs_.push_back({key.ToString(), ReferencedBytes(value)});
    total_bytes_ += runs_.back().bytes;
    if (runs_.size() >= 4 * kBlobRunsPerFile) MergeRuns();
    return rocksdb::Status::OK();
  }

  rocksdb::Status Finish(rocksdb::UserCollectedProperties* properties) override {
    if (runs_.empty()) return rocksdb::Status::OK();
    MergeRuns();
    Writer out(&(*properties)[kBlobNoteName]);
    for (const Run& run : runs_) {
      out.Bytes(run.last_key);
      out.Varint(run.bytes);
    }
    return rocksdb::Status::OK();
  }

  rocksdb::UserCollectedProperties GetReadableProperties() const override { return {}; }

 private:
  struct Run {
    std::string last_key;
    uint64_t bytes = 0;
  };

  // Leaves at most twice kBlobRunsPerFile: any two neighbours together exceed the limit.
  void MergeRuns() {
    uint64_t limit = total_bytes_ / kBlobRunsPerFile;
    std::vector<Run> merged;
    for (Run& run : runs_) {
      if (!merged.empty() && merged.back().bytes + run.bytes <= limit) {
        run.bytes += merged.back().bytes;
        merged.pop_back();
      }
      merged.push_back(std::move(run));
    }
    runs_ = std::move(merged);
  }

  std::vector<Run> runs_;
  uint64_t total_bytes_ = 0;
};

}  // namespace

std::shared_ptr<rocksdb::TablePropertiesCollectorFactory> NewBlobNotes() {
  return std::make_shared<CollectorFactory<BlobNoteCollector>>();
}

uint64_t BlobBytesIn(const rocksdb::TableProperties& file, std::string_view begin,
                     std::string_view end) {
  auto note = file.user_collected_properties.find(kBlobNoteName);
  if (note == file.user_collected_properties.end()) return 0;
  uint64_t sum = 0;
  for (Reader in(note->second); in.ok() && !in.Done();) {
    std::string_view last_key = in.Bytes();
    uint64_t bytes = in.Varint();
    if (last_key >= end) break;
    if (last_key >= begin) sum += bytes;
  }
  return sum;
}

}  // namespace kvd::storage
