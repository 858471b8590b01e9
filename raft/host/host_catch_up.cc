// Tracks the replicas that are behind, and slows writes until they catch up:
// docs/internals/replication/catch-up.md.
#include <algorithm>

#include "raft/catchup/write_limit.h"
#include "raft/host/host_group.h"

namespace kvd::raft {

namespace {
// The rate of a copy is not trusted earlier.
constexpr Duration kRateKnownAfter = std::chrono::seconds(3);
}  // namespace

std::optional<std::vector<EntryPtr>> Host::Group::Read(Index from, Index end,
                                                       size_t bytes_max) const {
  constexpr uint64_t kUnpacedLagBytes = 8 << 20;
  if (log_size.BytesBetween(from, core->commit_index()) <= kUnpacedLagBytes)
    return cold_entries->Read(from, end, bytes_max);
  size_t allowed = replay_pace.Allow(bytes_max);
  auto entries = allowed == 0 ? std::nullopt : cold_entries->Read(from, end, allowed);
  if (!entries) return entries;
  for (const EntryPtr& entry : *entries) replay_pace.Spend(entry->Bytes());
  return entries;
}

void Host::PaceReplays(Group& group, Duration elapsed) {
  Index commit = group.core->commit_index();
  Index before = std::exchange(group.watched_commit, commit);
  uint64_t missed = group.RetainedBytes();
  for (const auto& [peer, replay] : group.replays)
    missed = std::max(missed, replay.copy.total_bytes);
  // The group is idle, or its writes wait for the follower.
  if (commit < before + kBusyEntries) return group.replay_pace.Lift();
  group.replay_pace.Limit(group.log_size.BytesBetween(before, commit), elapsed, missed);
}

bool Host::Responds(const Progress& progress) const {
  return progress.last_contact + 3 * options_.core.election_timeout_min > loop_->Now();
}

void Host::WatchFollowers(Group& group, Duration elapsed) {
  Core& core = *group.core;
  if (!core.IsLeader()) return;
  std::erase_if(group.replays, [&](const auto& of) { return !core.progress().contains(of.first); });
  for (const auto& [peer, progress] : core.progress()) {
    TrackReplay(group, peer, elapsed);
    bool behind = !Responds(progress) || progress.needs_state || group.replays.contains(peer) ||
                  progress.state() == Progress::State::kSnapshot;
    if (behind && core.configuration().IsVoter(peer)) group.degraded_at = loop_->Now();
  }
  PaceReplays(group, elapsed);
  WriteLimit limit(options_.write_rate_floor);
  limit.ForCompactions(pressure_.compaction_debt);
  // A follower at the limit cannot keep up even with the floor, and must not slow the others.
  for (const auto& [peer, debt] : std::exchange(group.follower_debts, {})) {
    if (debt < 1 && core.configuration().IsVoter(peer)) limit.ForCompactions(debt);
  }
  for (const auto& [peer, replay] : group.replays) {
    if (replay.copy.elapsed >= kRateKnownAfter && replay.copy.stalled_for < kRateKnownAfter)
      limit.ForReplay(static_cast<uint64_t>(replay.rate));
  }
  for (const auto& [peer, sender] : group.senders) {
    uint64_t share = RetentionShare(), used = std::min(share, group.RetainedBytes());
    if (used > share / 8) limit.ForSnapshot(sender->progress(), share - used);
  }
  uint64_t rate = core.transferring() ? 0 : limit.bytes_per_second();
  core.LimitWriteRate(rate);
  if (std::exchange(group.write_limit, rate) != rate) Schedule(group);
}

void Host::TrackReplay(Group& group, ReplicaId peer, Duration elapsed) {
  const Core& core = *group.core;
  const Progress& progress = core.progress().at(peer);
  uint64_t lag = group.log_size.BytesBetween(progress.match(), core.commit_index());
  bool replays = Responds(progress) && progress.state() != Progress::State::kSnapshot &&
                 progress.match() && progress.match() >= core.log().retained_start();
  auto it = group.replays.find(peer);
  if (it == group.replays.end()) {
    if (!replays || lag <= options_.lag_bytes_max) return;
    CopyProgress copy{.kind = CopyProgress::Kind::kLog,
                      .group = group.id,
                      .to = core.configuration().StoreOf(peer),
                      .initial_bytes = lag,
                      .total_bytes = lag};
    group.replays[peer] = {copy, group.log_size.OffsetOf(progress.match())};
    return;
  }
  Group::Replay& replay = it->second;
  uint64_t bytes = group.log_size.OffsetOf(progress.match()) - replay.first_offset;
  double rate = static_cast<double>(bytes - std::exchange(replay.copy.bytes, bytes)) /
                std::chrono::duration<double>(elapsed).count();
  replay.rate = replay.rate == 0 ? rate : 0.8 * replay.rate + 0.2 * rate;
  bool slow = replay.rate <= static_cast<double>(options_.write_rate_floor);
  replay.slow_for = slow ? replay.slow_for + elapsed : Duration::zero();
  replay.copy.total_bytes = bytes + lag;
  replay.copy.elapsed += elapsed;
  replay.copy.stalled_for = rate == 0 ? replay.copy.stalled_for + elapsed : Duration::zero();
  // A learner has to come close enough for its promotion.
  bool close = lag <= options_.lag_bytes_max / 4 &&
               (core.configuration().IsVoter(peer) ||
                progress.match() + kCaughtUpEntries >= core.commit_index());
  if (replays && !close) return;
  if (on_copy_ended) on_copy_ended(replay.copy, /*finished=*/replays);
  group.replays.erase(it);
}

// Entries stay in memory until they are applied. A replica that waits for its state gets more
// room, because its acknowledgements may be needed for a majority.
bool Host::HasApplyBacklog(const Group& group) const {
  const Core& core = *group.core;
  Index applied = std::max(core.applied_index(), core.log().start());
  return group.log_size.BytesBetween(applied, core.commit_index()) >
         options_.lag_bytes_max * (core.NeedsState() || group.halted ? 8 : 1);
}

bool Host::DelaysReply(Group& group, const Message& m) const {
  if (m.type != MessageType::kAppendReply || m.reject || !HasApplyBacklog(group)) return false;
  group.delayed_reply = m;
  return true;
}

void Host::SendDelayedReply(Group& group) {
  if (group.delayed_reply && !HasApplyBacklog(group))
    Queue(group.id, *std::exchange(group.delayed_reply, std::nullopt));
}

std::vector<CopyProgress> Host::Copies() const {
  std::vector<CopyProgress> copies;
  for (const auto& [id, group] : groups_) {
    for (const auto& [peer, replay] : group->replays) copies.push_back(replay.copy);
    for (const auto& [peer, sender] : group->senders) {
      // An offer that the receiver has not accepted is not a copy.
      if (sender->progress().bytes > 0) copies.push_back(sender->progress());
    }
  }
  return copies;
}

StoreId Host::Straggler(GroupId id) const {
  const Group& group = *Find(id);
  for (const auto& [peer, replay] : group.replays) {
    // A full disk has its own remedy.
    if (replay.slow_for >= options_.straggler_after && !replay.copy.RemainingSeconds() &&
        group.core->configuration().IsVoter(peer) && DiskOf(replay.copy.to) == DiskState::kOk)
      return replay.copy.to;
  }
  return StoreId();
}

bool Host::IsCaughtUp(GroupId id) const {
  const Group& group = *Find(id);
  const Core& core = *group.core;
  if (group.halted || group.installing || core.NeedsState() || core.NeedsRepair() ||
      !core.configuration().IsVoter(core.id()))
    return false;
  return core.IsLeader() ||
         core.fresh_as_of() + 3 * options_.core.election_timeout_min > loop_->Now();
}

bool Host::IsDegraded(GroupId id) const {
  return Find(id)->degraded_at + 3 * options_.truncate_interval > loop_->Now();
}

uint64_t Host::WriteLimitOf(GroupId id) const { return Find(id)->write_limit; }

uint64_t Host::RetainedBytes(GroupId id) const { return Find(id)->RetainedBytes(); }

}  // namespace kvd::raft
