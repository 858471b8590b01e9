#include "raft/host/replica/truncator.h"

#include <algorithm>

#include "proto/foundation/base/fault_point.h"

namespace kvd::raft {

namespace {
// While disk space is low.
constexpr uint64_t kEntriesKeptWhenLow = 1000;
constexpr uint64_t kBytesKeptWhenLow = 2 << 20;
// A log that has been truncated before is truncated again from this size on. The logs of all groups
// together must stay well below the log store's write buffer, or they are flushed and compacted.
constexpr uint64_t kTruncatedBytesMin = 256 << 10;
// A log that grows by this much is checked before its interval has passed.
constexpr uint64_t kTruncateStepBytes = 4 << 20;
}  // namespace

void Truncator::UpdateNeeded() {
  const Core& core = *replica_.core;
  if (!core.IsLeader()) return;
  Index oldest = core.log().retained_start();
  Index needed = core.applied_index();
  needed_by_snapshot_ = false;
  for (const auto& [peer, progress] : core.progress()) {
    bool copies = snapshots_.senders().contains(peer) ||
                  (replica_.Responds(progress) && replica_.DiskOfPeer(peer) == DiskState::kOk);
    bool unknown = !progress.match() && !retention_exceeded_;
    if (progress.match() >= oldest) {
      needed = std::min(needed, progress.match());
    } else if (copies || unknown) {
      // The member may have the position, or a snapshot, that the previous leader announced.
      needed = std::min(needed, std::max(needed_after_, oldest));
      needed_by_snapshot_ = needed_by_snapshot_ || copies;
    }
  }
  needed_after_ = needed;
}

void Truncator::Annotate(Message* m) const {
  if (m->type != MessageType::kHeartbeat) return;
  m->hint_index = needed_after_ + 1;
  m->hint_term = Term(needed_by_snapshot_ ? 1 : 0);
}

void Truncator::OnMessage(const Message& m) {
  if (m.type != MessageType::kHeartbeat || m.term != replica_.core->term()) return;
  needed_by_snapshot_ = static_cast<bool>(m.hint_term);
  const Index oldest = replica_.core->log().retained_start();
  const Index announced = m.hint_index ? m.hint_index - 1 : oldest;
  // A new leader may have missed its predecessor's last announcement, and repeat an earlier one.
  if (announced >= oldest) needed_after_ = announced;
}

void Truncator::Tick(bool due) {
  bool grown = replica_.log_size.Bytes() > log_bytes_checked_ + kTruncateStepBytes;
  if (!due && !grown) return;
  MaybeTruncate();
  log_bytes_checked_ = replica_.log_size.Bytes();
}

uint64_t Truncator::RetentionLimit(uint64_t needed_bytes) const {
  uint64_t limit =
      replica_.stores.disk() == DiskState::kOk ? replica_.options.log_bytes_retained : 0;
  // The size is requested early, because it may have to be read from disk.
  if (limit != 0 && limit / 2 <= needed_bytes && replica_.options.retain_up_to_state_size)
    limit = std::max(limit, replica_.state_machine->StateBytes());
  return std::min(limit, replica_.host.owner.RetentionShare());
}

Index Truncator::ChooseStart() const {
  const Log& log = replica_.core->log();
  uint64_t entries_kept = replica_.options.log_entries_kept;
  uint64_t bytes_kept = replica_.options.log_bytes_kept;
  if (replica_.stores.disk() != DiskState::kOk) {
    entries_kept = std::min(entries_kept, kEntriesKeptWhenLow);
    bytes_kept = std::min(bytes_kept, kBytesKeptWhenLow);
  }
  entries_kept /= replica_.state_machine->CommandsPerEntry();
  uint64_t bytes = replica_.log_size.BytesBehind(log.start());
  Index target = log.start();
  if (log.last_index() - log.start() > 2 * entries_kept) target = log.last_index() - entries_kept;
  if (bytes > 2 * bytes_kept) target = std::max(target, replica_.log_size.PlaceLeaving(bytes_kept));
  // A log that was never truncated stays longer, because a corrupt state can be rebuilt from it.
  if (bytes > kTruncatedBytesMin && log.start()) target = log.last_index();
  if (target == log.start()) return target;
  Index durable = replica_.state_machine->DurableIndex();
  target = std::min({target, durable, replica_.core->applied_index(), log.stable()});
  // The term of a corrupt entry is unknown, but that of the last applied entry is always known.
  if (!log.TermAt(target)) target = replica_.core->applied_index();
  return target > durable || !log.TermAt(target) ? log.start() : target;
}

Index Truncator::ChooseRetainedStart(Index start) {
  const Core& core = *replica_.core;
  Index oldest = core.log().retained_start(), chosen = start;
  auto bytes_after = [&](Index index) { return replica_.log_size.BytesBetween(index, start); };
  if (Index needed = needed_after_; needed >= oldest && needed < start) {
    bool fits = bytes_after(needed) < RetentionLimit(bytes_after(needed));
    if (fits) chosen = needed;
    retention_exceeded_ = retention_exceeded_ || !fits;
  }
  // Only the disk limits a copy in progress: otherwise one snapshot would follow another.
  auto keep = [&](Index index) {
    if (index >= oldest && index < chosen &&
        bytes_after(index) < replica_.host.owner.RetentionShare())
      chosen = index;
  };
  if (needed_by_snapshot_) keep(std::max(needed_after_, oldest));
  for (const auto& [to, sender] : snapshots_.senders()) keep(sender->index());
  for (const auto& [peer, progress] : core.progress()) {
    if (replica_.Responds(progress) && replica_.DiskOfPeer(peer) != DiskState::kCritical)
      keep(progress.match());
  }
  // A deletion makes the log store rewrite the remaining entries, so it must free at least half.
  if (bytes_after(chosen) > bytes_after(oldest) / 2) keep(oldest);
  return chosen;
}

void Truncator::MaybeTruncate() {
  const Log& log = replica_.core->log();
  if (replica_.core->NeedsRepair()) return;
  Index start = ChooseStart();
  Index retained_start = ChooseRetainedStart(start);
  if (start == log.start() && retained_start == log.retained_start()) return;
  LogWrite write;
  write.group = replica_.id;
  write.truncate = {start, *log.TermAt(start), replica_.core->ConfigurationAt(start)};
  write.retained = log.Describe(retained_start, start);
  KVD_FAULT_POINT(kBeforeTruncate);
  replica_.core->Compact(start, write.retained);
  replica_.log_size.CutTo(log.retained_start());
  write.retained.bytes = replica_.RetainedBytes();
  replica_.host.owner.WriteLog(std::move(write));
  KVD_FAULT_POINT(kAfterTruncate);
}

}  // namespace kvd::raft
