#include "proto/archive/segment_writer.h"

#include <google/protobuf/io/coded_stream.h>

#include "absl/strings/str_cat.h"
#include "proto/archive/cipher.h"
#include "proto/foundation/base/budget.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/crc32c.h"

namespace kvd::backup {
namespace {

// Keeps the manifest small.
constexpr size_t kFirstKeyBytesMax = 48;

// `rows` is a serialized BackupRows with at least one row.
std::string FirstKeyOf(std::string_view rows) {
  google::protobuf::io::CodedInputStream input(reinterpret_cast<const uint8_t*>(rows.data()),
                                               static_cast<int>(rows.size()));
  (void)input.ReadTag();
  (void)input.ReadLengthAndPushLimit();
  Row row;
  KVD_CHECK(row.ParseFromCodedStream(&input));
  return row.key().substr(0, kFirstKeyBytesMax);
}

}  // namespace

SegmentWriter::SegmentWriter(std::shared_ptr<ObjectStore> objects, const Options& options)
    : objects_(std::move(objects)), folder_(DataFolder(options.chain)) {
  segment_.set_name(absl::StrCat(SegmentPrefix(options.timestamp),
                                 options.local ? kLocalSegmentTag : "",
                                 absl::Hex(options.random, absl::kZeroPad16)));
  if (options.encrypted) segment_.set_data_key(RandomKey());
}

absl::Status SegmentWriter::Add(std::string_view rows) {
  const size_t object_bytes = Budget(size_t{4} << 20, 4 << 10);
  if (buffer_.empty()) {
    segment_.add_first_keys(FirstKeyOf(rows));
    // Growth would copy the buffer, and touch twice the memory.
    buffer_.reserve(object_bytes + object_bytes / 8);
  }
  auto object = static_cast<uint64_t>(segment_.bytes_size());
  AppendFrame(compressor_.Compress(rows), {segment_.data_key(), object, buffer_.size()}, &buffer_);
  return buffer_.size() < object_bytes ? absl::OkStatus() : WriteObject();
}

absl::Status SegmentWriter::WriteObject() {
  if (buffer_.empty()) return absl::OkStatus();
  absl::Status status =
      objects_->Put(folder_ + ObjectName(segment_, segment_.bytes_size()), buffer_);
  segment_.add_bytes(buffer_.size());
  segment_.add_crc32c(Crc32c(buffer_));
  buffer_.clear();
  return status;
}

absl::StatusOr<Segment> SegmentWriter::Close(const KeyRange& keys) {
  if (absl::Status written = WriteObject(); !written.ok()) return written;
  segment_.mutable_keys()->set_start(keys.start);
  segment_.mutable_keys()->set_end(keys.end);
  return segment_;
}

}  // namespace kvd::backup
