#include "server/group/maintenance/import_file.h"

#include "server/group/state/group_meta.h"
#include "server/group/state/shard_codec.h"
#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::shard {

bool ImportFile::Step() {
  bool complete = added_ == chunks_.size();
  status_ = complete ? Ingest() : Add(chunks_[added_++]);
  if (status_.ok() && !complete) return true;
  file_ = nullptr;
  return false;
}

absl::Status ImportFile::Add(const ImportChunk& chunk) {
  if (file_ == nullptr) {
    auto file = engine_->NewAddition();
    if (!file.ok()) return file.status();
    file_ = *std::move(file);
  }
  absl::Status status;
  ForEachRow(chunk.rows, [&](const ShardRow& row) {
    status = file_->Put(storage::VersionKey(engine_->group(), row.key, row.timestamp), row.version);
    return status.ok();
  });
  return status;
}

absl::Status ImportFile::Ingest() {
  absl::Status status = file_->Finish();
  auto record = engine_->GetPersisted(AppliedKey(engine_->group()));
  Index flushed = record.ok() ? DecodeAppliedIndex(*record).value_or(Index()) : Index();
  if (status.ok() && flushed < durable_) status = engine_->Flush();
  return status.ok() ? engine_->IngestRows(std::move(file_), generation_) : status;
}

}  // namespace kvd::shard
