// What a group gives of the history of a shard that moves away: chunk by chunk, by key. Pure but
// for what it reads.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "proto/types/key_range.h"
#include "server/group/apply/recent_writes.h"
#include "server/storage/mvcc/mvcc_reader.h"

namespace kvd::shard {

// Versions above `after` up to `upto`, from `key` after its version `key_after` on, about
// `bytes_max` of them.
struct ExportRequest {
  ShardId shard;
  OperationId operation;
  Timestamp after;
  Timestamp upto;  // 0: the group's clock here
  std::string key;
  Timestamp key_after;
  size_t bytes_max = 0;
  // Where the group's expiring clock stands: set by the group.
  uint64_t expiring_ms = 0;
};

struct ExportedRows {
  Timestamp upto;
  std::string rows;     // shard_codec.h
  Timestamp key_after;  // as asked; 0: the key begins anew, as it is not what it was any more
  // Where to go on; empty: nothing is left.
  std::string next_key;
  Timestamp next_after;
  uint64_t shard_bytes = 0;  // in the first round: an estimate, from this chunk on
};

// A view whose scans skip the files without a version above a timestamp: IterateOptions::above.
class RecentFilesView final : public storage::View {
 public:
  RecentFilesView(std::unique_ptr<storage::View> view, Timestamp above)
      : view_(std::move(view)), above_(above) {}

  std::unique_ptr<storage::Iterator> NewIterator(
      const storage::IterateOptions& options) const override {
    storage::IterateOptions hinted = options;
    if (!options.one_prefix) hinted.above = above_;
    return view_->NewIterator(hinted);
  }
  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) const override {
    return view_->Get(key);
  }

 private:
  const std::unique_ptr<storage::View> view_;
  const Timestamp above_;
};

// `recent`: what was written since then, or null. All keys of `range` from the request's on.
absl::Status ExportRows(const storage::MvccReader& reader, const KeyRange& range,
                        const ExportRequest& request, const RecentWrites::Shard* recent,
                        ExportedRows* out);

}  // namespace kvd::shard
