#include "raft/host/replica/catch_up.h"

#include <algorithm>

#include "raft/catchup/write_limit.h"

namespace kvd::raft {

namespace {
// The rate of a copy is not trusted earlier.
constexpr Duration kRateKnownAfter = std::chrono::seconds(3);
// Entries per HostOptions::truncate_interval from which copies give way to requests.
constexpr uint64_t kBusyEntries = 50;
}  // namespace

CatchUp::CatchUp(ReplicaState* replica, const OutgoingSnapshots* snapshots)
    : replica_(*replica),
      snapshots_(*snapshots),
      cold_entries_(replica->host.log_store, replica->id,
                    LoopDisk(replica->loop, replica->options.disk_reader),
                    [replica] { replica->Schedule(); }) {}

std::optional<std::vector<EntryPtr>> CatchUp::Read(Index from, Index end, size_t bytes_max) const {
  constexpr uint64_t kUnpacedLagBytes = 8 << 20;
  if (replica_.log_size.BytesBetween(from, replica_.core->commit_index()) <= kUnpacedLagBytes)
    return cold_entries_.Read(from, end, bytes_max);
  size_t allowed = replay_pace_.Allow(bytes_max);
  auto entries = allowed == 0 ? std::nullopt : cold_entries_.Read(from, end, allowed);
  if (!entries) return entries;
  for (const EntryPtr& entry : *entries) replay_pace_.Spend(entry->Bytes());
  return entries;
}

void CatchUp::PaceReplays(Duration elapsed) {
  Index commit = replica_.core->commit_index();
  Index before = std::exchange(watched_commit_, commit);
  uint64_t missed = replica_.RetainedBytes();
  for (const auto& [peer, replay] : replays_) missed = std::max(missed, replay.copy.total_bytes);
  // The group is idle, or its writes wait for the follower.
  if (commit < before + kBusyEntries) return replay_pace_.Lift();
  replay_pace_.Limit(replica_.log_size.BytesBetween(before, commit), elapsed, missed);
}

void CatchUp::WatchFollowers(Duration elapsed) {
  Core& core = *replica_.core;
  if (!core.IsLeader()) return;
  std::erase_if(replays_, [&](const auto& of) { return !core.progress().contains(of.first); });
  for (const auto& [peer, progress] : core.progress()) {
    TrackReplay(peer, elapsed);
    bool behind = !replica_.Responds(progress) || progress.needs_state || replays_.contains(peer) ||
                  progress.state() == Progress::State::kSnapshot;
    if (behind && core.configuration().IsVoter(peer)) degraded_at_ = replica_.loop->Now();
  }
  PaceReplays(elapsed);
  WriteLimit limit(replica_.options.write_rate_floor);
  limit.ForCompactions(replica_.stores.pressure().compaction_debt);
  // A follower at the limit cannot keep up even with the floor, and must not slow the others.
  for (const auto& [peer, debt] : std::exchange(follower_debts_, {})) {
    if (debt < 1 && core.configuration().IsVoter(peer)) limit.ForCompactions(debt);
  }
  for (const auto& [peer, replay] : replays_) {
    if (replay.copy.elapsed >= kRateKnownAfter && replay.copy.stalled_for < kRateKnownAfter)
      limit.ForReplay(static_cast<uint64_t>(replay.rate));
  }
  for (const auto& [peer, sender] : snapshots_.senders()) {
    uint64_t share = replica_.host.owner.RetentionShare();
    uint64_t used = std::min(share, replica_.RetainedBytes());
    if (used > share / 8) limit.ForSnapshot(sender->progress(), share - used);
  }
  uint64_t rate = core.transferring() ? 0 : limit.bytes_per_second();
  core.LimitWriteRate(rate);
  if (std::exchange(write_limit_, rate) != rate) replica_.Schedule();
}

void CatchUp::TrackReplay(ReplicaId peer, Duration elapsed) {
  const Core& core = *replica_.core;
  const Progress& progress = core.progress().at(peer);
  uint64_t lag = replica_.log_size.BytesBetween(progress.match(), core.commit_index());
  bool replays = replica_.Responds(progress) && progress.state() != Progress::State::kSnapshot &&
                 progress.match() && progress.match() >= core.log().retained_start();
  auto it = replays_.find(peer);
  if (it == replays_.end()) {
    if (!replays || lag <= replica_.options.lag_bytes_max) return;
    CopyProgress copy{.kind = CopyProgress::Kind::kLog,
                      .group = replica_.id,
                      .to = core.configuration().StoreOf(peer),
                      .initial_bytes = lag,
                      .total_bytes = lag};
    replays_[peer] = {copy, replica_.log_size.OffsetOf(progress.match())};
    return;
  }
  Replay& replay = it->second;
  uint64_t bytes = replica_.log_size.OffsetOf(progress.match()) - replay.first_offset;
  double rate = static_cast<double>(bytes - std::exchange(replay.copy.bytes, bytes)) /
                std::chrono::duration<double>(elapsed).count();
  replay.rate = replay.rate == 0 ? rate : 0.8 * replay.rate + 0.2 * rate;
  bool slow = replay.rate <= static_cast<double>(replica_.options.write_rate_floor);
  replay.slow_for = slow ? replay.slow_for + elapsed : Duration::zero();
  replay.copy.total_bytes = bytes + lag;
  replay.copy.elapsed += elapsed;
  replay.copy.stalled_for = rate == 0 ? replay.copy.stalled_for + elapsed : Duration::zero();
  // A learner has to come close enough for its promotion.
  bool close = lag <= replica_.options.lag_bytes_max / 4 &&
               (core.configuration().IsVoter(peer) ||
                progress.match() + kCaughtUpEntries >= core.commit_index());
  if (replays && !close) return;
  if (replica_.host.events.on_copy_ended)
    replica_.host.events.on_copy_ended(replay.copy, /*finished=*/replays);
  replays_.erase(it);
}

void CatchUp::OnLeadershipLost() {
  replays_.clear();
  write_limit_ = 0;
  replay_pace_.Lift();
  cold_entries_.Forget();
}

void CatchUp::Annotate(Message* m) const {
  if (m->type == MessageType::kHeartbeatReply)
    m->hint_index = Index(static_cast<uint64_t>(100 * replica_.stores.pressure().compaction_debt));
}

void CatchUp::OnMessage(const Message& m) {
  if (m.type == MessageType::kHeartbeatReply && m.hint_index && replica_.core->IsLeader())
    follower_debts_[m.from] = static_cast<double>(m.hint_index.value()) / 100;
}

// Entries stay in memory until they are applied. A replica that waits for its state gets more
// room, because its acknowledgements may be needed for a majority.
bool CatchUp::HasApplyBacklog() const {
  const Core& core = *replica_.core;
  Index applied = std::max(core.applied_index(), core.log().start());
  return replica_.log_size.BytesBetween(applied, core.commit_index()) >
         replica_.options.lag_bytes_max * (core.NeedsState() || replica_.halted ? 8 : 1);
}

bool CatchUp::DelaysReply(const Message& m) {
  if (m.type != MessageType::kAppendReply || m.reject || !HasApplyBacklog()) return false;
  delayed_reply_ = m;
  return true;
}

std::optional<Message> CatchUp::TakeDelayedReply() {
  if (!delayed_reply_ || HasApplyBacklog()) return std::nullopt;
  return std::exchange(delayed_reply_, std::nullopt);
}

void CatchUp::AddCopies(std::vector<CopyProgress>* copies) const {
  for (const auto& [peer, replay] : replays_) copies->push_back(replay.copy);
  for (const auto& [peer, sender] : snapshots_.senders()) {
    // An offer that the receiver has not accepted is not a copy.
    if (sender->progress().bytes > 0) copies->push_back(sender->progress());
  }
}

void CatchUp::AddCopyDemand(CopyDemand* demand) const {
  snapshots_.AddCopyDemand(IsDegraded(), demand);
  for (const auto& [peer, replay] : replays_)
    demand->catching_up |= replay.slow_for == Duration::zero();
}

StoreId CatchUp::Straggler() const {
  for (const auto& [peer, replay] : replays_) {
    // A full disk has its own remedy.
    if (replay.slow_for >= replica_.options.straggler_after && !replay.copy.RemainingSeconds() &&
        replica_.core->configuration().IsVoter(peer) &&
        replica_.stores.DiskOf(replay.copy.to) == DiskState::kOk)
      return replay.copy.to;
  }
  return StoreId();
}

bool CatchUp::IsCaughtUp() const {
  const Core& core = *replica_.core;
  if (replica_.halted || replica_.installing || core.NeedsState() || core.NeedsRepair() ||
      !core.configuration().IsVoter(core.id()))
    return false;
  return core.IsLeader() ||
         core.fresh_as_of() + 3 * replica_.options.core.election_timeout_min > replica_.loop->Now();
}

bool CatchUp::IsDegraded() const {
  return degraded_at_ + 3 * replica_.options.truncate_interval > replica_.loop->Now();
}

}  // namespace kvd::raft
