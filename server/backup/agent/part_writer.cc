#include "server/backup/agent/part_writer.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "server/backup/agent/target_claim.h"

namespace kvd::backup {

PartWriter::PartWriter(Archive archive, const TaskRequest::Copy& copy, uint64_t random)
    : archive_(std::move(archive)),
      chain_(copy.chain()),
      first_key_(std::max(copy.part().keys().start(), copy.part().next_key())),
      segment_(archive_.objects, {chain_.id(), copy.timestamp(), random, chain_.encrypted()}) {
  index_.set_timestamp(copy.timestamp());
  index_.set_previous_index(copy.part().index_name());
}

absl::Status PartWriter::Add(std::string_view rows) {
  absl::Status claimed = segment_.empty() ? CheckTarget(archive_, chain_) : absl::OkStatus();
  return claimed.ok() ? segment_.Add(rows) : claimed;
}

absl::Status PartWriter::Close(internal::v1::BackupPart* part) {
  if (segment_.empty()) return absl::OkStatus();
  absl::StatusOr<Segment> segment =
      segment_.Close({first_key_, part->done() ? part->keys().end() : part->next_key() + '\0'});
  if (!segment.ok()) return segment.status();
  *index_.add_segments() = *segment;
  auto index = EncodeManifest(index_, chain_.encrypted() ? archive_.keys.get() : nullptr);
  if (!index.ok()) return index.status();
  if (part->done()) {
    part->set_index(*index);
    part->clear_index_name();
    return absl::OkStatus();
  }
  part->set_index_name(absl::StrCat(ChainFolder(chain_.id()), "indexes/", segment->name()));
  return archive_.objects->Put(part->index_name(), *index);
}

}  // namespace kvd::backup
