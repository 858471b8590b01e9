#include "raft/host/replica/store_status.h"

#include <algorithm>

#include "absl/container/inlined_vector.h"
#include "raft/core/quorum.h"

namespace kvd::raft {

namespace {
constexpr Duration kAwayAfter = std::chrono::seconds(1);
// What a leader found in its log that a store without room still takes in.
constexpr size_t kSparedBytesMax = 64 << 10;

// How many of an append's entries a store without room takes in all the same: a leader's first one,
// changes of members, and a little of what the leader found in its log. Without them what all hold
// already could not be committed, and what is not applied goes on counting as room that is taken.
size_t Spared(const Message& append) {
  size_t count = 0;
  size_t bytes = 0;
  for (const EntryPtr& entry : append.entries) {
    if (entry->type == EntryType::kCommand && entry->term == append.term) break;
    bytes += entry->Bytes();
    if (bytes > kSparedBytesMax) return 0;
    ++count;
  }
  return count;
}
}  // namespace

DiskState StoreStatus::DiskOf(StoreId store) const {
  if (store == self_) return disk_;
  auto it = disks_.find(store);
  return it == disks_.end() ? DiskState::kOk : it->second;
}

bool StoreStatus::HasRoom(const Core& core) const {
  const Configuration& configuration = core.configuration();
  if (configuration.voters.empty()) return true;
  if (std::all_of(configuration.voters.begin(), configuration.voters.end(),
                  [&](const Member& m) { return DiskOf(m.store) == DiskState::kOk; })) {
    return true;
  }
  // One that is away is no help to those that are short.
  const auto& peers = core.progress();
  return QuorumValue(configuration, [&](ReplicaId replica) {
    auto peer = peers.find(replica);
    bool away = peer != peers.end() && loop_->Now() - peer->second.last_contact > kAwayAfter;
    return !away && DiskOf(configuration.StoreOf(replica)) == DiskState::kOk;
  });
}

ReplicaId StoreStatus::CaughtUpVoterWithRoom(const Core& core) const {
  for (const auto& [peer, progress] : core.progress()) {
    if (!core.configuration().IsVoter(peer) || progress.match() < core.commit_index()) continue;
    if (DiskOf(core.configuration().StoreOf(peer)) == DiskState::kOk) return peer;
  }
  return ReplicaId();
}

uint64_t StoreStatus::MedianWallMillis(const Configuration& configuration) const {
  absl::InlinedVector<uint64_t, 7> walls = {loop_->WallMillis()};
  auto now = loop_->Now();
  for (const Member& m : configuration.voters) {
    auto it = walls_.find(m.store);
    if (m.store == self_ || it == walls_.end()) continue;
    auto age = std::chrono::duration_cast<milliseconds>(now - it->second.at).count();
    walls.push_back(it->second.millis + static_cast<uint64_t>(age));
  }
  std::sort(walls.begin(), walls.end());
  return walls[(walls.size() - 1) / 2];
}

bool HoldsBack(Message& message, DiskState receiver, const Core* sender) {
  if (receiver != DiskState::kCritical || message.type != MessageType::kAppend) return false;
  if (message.entries.empty()) return false;
  message.entries.resize(Spared(message));
  if (!message.entries.empty()) return false;
  if (sender == nullptr) return true;
  auto peer = sender->progress().find(message.to);
  return peer == sender->progress().end() || peer->second.state() != Progress::State::kProbe ||
         message.index <= peer->second.match();
}

}  // namespace kvd::raft
