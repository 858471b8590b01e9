#include "server/backup/agent/segment_writer.h"

#include <google/protobuf/io/coded_stream.h>

#include "absl/strings/str_cat.h"
#include "proto/archive/cipher.h"
#include "proto/foundation/base/budget.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/crc32c.h"
#include "server/backup/agent/target_claim.h"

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

SegmentWriter::SegmentWriter(Archive archive, const TaskRequest::Copy& copy,
                             const std::string& name)
    : archive_(std::move(archive)), chain_(copy.chain()) {
  index_.set_timestamp(copy.timestamp());
  index_.set_previous_index(copy.part().index_name());
  segment_.set_name(name);
  *segment_.mutable_keys() = copy.part().keys();
  if (!copy.part().next_key().empty()) segment_.mutable_keys()->set_start(copy.part().next_key());
  if (chain_.encrypted()) segment_.set_data_key(RandomKey());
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
  absl::Status status = segment_.bytes().empty() ? CheckTarget(archive_, chain_) : absl::OkStatus();
  std::string name =
      absl::StrCat(DataFolder(chain_.id()), segment_.name(), "-", segment_.bytes_size());
  if (status.ok()) status = archive_.objects->Put(name, buffer_);
  segment_.add_bytes(buffer_.size());
  segment_.add_crc32c(Crc32c(buffer_));
  buffer_.clear();
  return status;
}

absl::Status SegmentWriter::Close(internal::v1::BackupPart* part) {
  absl::Status written = WriteObject();
  if (!written.ok() || segment_.bytes().empty()) return written;
  if (!part->done()) segment_.mutable_keys()->set_end(part->next_key() + '\0');
  *index_.add_segments() = segment_;
  auto index = EncodeManifest(index_, chain_.encrypted() ? archive_.keys.get() : nullptr);
  if (!index.ok()) return index.status();
  if (part->done()) {
    part->set_index(*index);
    part->clear_index_name();
    return absl::OkStatus();
  }
  part->set_index_name(absl::StrCat(ChainFolder(chain_.id()), "indexes/", segment_.name()));
  return archive_.objects->Put(part->index_name(), *index);
}

}  // namespace kvd::backup
