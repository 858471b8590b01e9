#include "server/group/maintenance/snapshot_pairs.h"

#include "proto/foundation/encoding/codec.h"
#include "server/storage/mvcc/mvcc_reader.h"

namespace kvd::shard {

SnapshotPairs::SnapshotPairs(std::unique_ptr<storage::Staging> pairs, GroupId group,
                             ReplicaId replica)
    : pairs_(std::move(pairs)),
      bounds_(storage::GroupBounds(group)),
      applied_key_(AppliedKey(group)),
      meta_prefix_(storage::SpacePrefix(group, storage::Space::kMeta)),
      versions_prefix_(storage::SpacePrefix(group, storage::Space::kVersions)),
      staged_prefix_(storage::SpacePrefix(group, storage::Space::kStaged)),
      replica_(replica) {}

absl::Status SnapshotPairs::Add(std::string_view chunk) {
  if (status_.ok()) status_ = AddPairs(chunk);
  return status_;
}

absl::Status SnapshotPairs::AddPairs(std::string_view chunk) {
  Reader r(chunk);
  while (!r.rest().empty()) {
    std::string_view key = r.Bytes();
    std::string_view value = r.Bytes();
    if (!r.ok() || key < bounds_.first || key >= bounds_.second) {
      return absl::DataLossError("a snapshot chunk is malformed");
    }
    absl::Status valid = Check(key, value);
    if (!valid.ok()) return valid;
    absl::Status put = key == applied_key_ ? PutApplied(key) : pairs_->Put(key, value);
    if (!put.ok()) return put;
  }
  return absl::OkStatus();
}

// Nothing that could not be read again replaces the state.
absl::Status SnapshotPairs::Check(std::string_view key, std::string_view value) {
  if (key.substr(0, meta_prefix_.size()) == meta_prefix_) {
    return meta_.Take(key.substr(meta_prefix_.size()), value);
  }
  bool staged = key.substr(0, staged_prefix_.size()) == staged_prefix_;
  bool version = staged || key.substr(0, versions_prefix_.size()) == versions_prefix_;
  auto user_key = staged ? storage::StagedUserKeyOf(key) : storage::UserKeyOf(key);
  if (version && (!user_key || !storage::DecodeVersion(value))) {
    return absl::DataLossError("a version in a snapshot is malformed");
  }
  absl::Status intact =
      version ? storage::CheckVersion(key, value) : storage::CheckLayerData(key, value);
  if (!intact.ok() && !version && !storage::IsBlockKey(key)) return intact;
  whole_ = whole_ && intact.ok();
  return absl::OkStatus();
}

// The sender's replica id becomes the receiver's: that is how a crash between this step and the
// log's reset is told from another replica's leftovers.
absl::Status SnapshotPairs::PutApplied(std::string_view key) {
  meta_.replica = replica_;
  complete_ = true;
  return pairs_->Put(key, meta_.EncodeApplied());
}

// Dropping the pairs removes files: that is work for the worker too.
GroupSnapshotStage::~GroupSnapshotStage() {
  if (pairs_ == nullptr) return;
  worker_.Run(
      [pairs = std::move(pairs_)]() mutable {
        pairs = nullptr;
        return false;
      },
      [] {});
}

void GroupSnapshotStage::Add(std::string chunk, std::function<void(absl::Status)> done) {
  auto added = std::make_shared<absl::Status>();
  worker_.Run(
      [pairs = pairs_, chunk = std::move(chunk), added] {
        *added = pairs->Add(chunk);
        return false;
      },
      lifetime_.Bind([added, done = std::move(done)] { done(*added); }));
}

}  // namespace kvd::shard
