#include "server/group/maintenance/snapshot_installation.h"

#include <utility>

#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::shard {

SnapshotInstallation::SnapshotInstallation(storage::Engine* engine, GroupId group,
                                           std::shared_ptr<SnapshotPairs> pairs,
                                           std::function<absl::Status()> keep_old, bool copies)
    : engine_(engine),
      group_(group),
      keep_old_(pairs->whole() ? nullptr : std::move(keep_old)),
      copies_(copies),
      pairs_(std::exchange(pairs, nullptr)->TakePairs()) {}

bool SnapshotInstallation::Step() {
  if (pairs_ == nullptr) {
    result_.status = Load();
    result_.lost = !result_.status.ok();
    return false;
  }
  result_.status = Replace();
  if (result_.status.ok()) return true;
  pairs_ = nullptr;
  auto position = engine_->Get(AppliedKey(group_));
  result_.lost = !position.ok() || !position->has_value();
  return false;
}

// In two steps: first the old state goes, then the new one comes.
absl::Status SnapshotInstallation::Replace() {
  if (way_made_) return engine_->Ingest(std::move(pairs_));
  absl::Status kept = keep_old_ ? keep_old_() : absl::OkStatus();
  if (!kept.ok()) return kept;
  way_made_ = true;
  return engine_->MakeWay(pairs_.get());
}

absl::Status SnapshotInstallation::Load() {
  auto meta = GroupMeta::Load(*engine_, group_);
  if (!meta.ok()) return meta.status();
  result_.meta = *std::move(meta);
  if (!copies_) return absl::OkStatus();
  auto [begin, end] = storage::GroupBounds(group_);
  auto copy = storage::CopiedRange::Copy(*engine_, begin, end);
  if (!copy.ok()) return copy.status();
  result_.copy = *std::move(copy);
  return absl::OkStatus();
}

}  // namespace kvd::shard
