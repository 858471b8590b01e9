// Truncates logs, and retains on disk the truncated entries that other members still need:
// docs/internals/replication/catch-up.md.
#include <algorithm>

#include "proto/foundation/base/fault_point.h"
#include "raft/host/host_group.h"

namespace kvd::raft {

namespace {
// While disk space is low.
constexpr uint64_t kEntriesKeptWhenLow = 1000;
constexpr uint64_t kBytesKeptWhenLow = 2 << 20;
// A follower that is only slightly behind needs no snapshot, however full the disk is.
constexpr uint64_t kRetentionShareMin = 20 << 20;
}  // namespace

void Host::UpdateNeeded(Group& group) const {
  const Core& core = *group.core;
  if (!core.IsLeader()) return;
  Index oldest = core.log().retained_start();
  Index needed = core.applied_index();
  group.needed_by_snapshot = false;
  for (const auto& [peer, progress] : core.progress()) {
    bool copies =
        group.senders.contains(peer) ||
        (Responds(progress) && DiskOf(core.configuration().StoreOf(peer)) == DiskState::kOk);
    bool unknown = !progress.match() && !group.retention_exceeded;
    if (progress.match() >= oldest) {
      needed = std::min(needed, progress.match());
    } else if (copies || unknown) {
      // The member may have the position, or a snapshot, that the previous leader announced.
      needed = std::min(needed, std::max(group.needed_after, oldest));
      group.needed_by_snapshot = group.needed_by_snapshot || copies;
    }
  }
  group.needed_after = needed;
}

void Host::HearNeeded(Group& group, const Message& m) {
  if (m.type != MessageType::kHeartbeat || m.term != group.core->term()) return;
  group.needed_by_snapshot = static_cast<bool>(m.hint_term);
  group.needed_after = m.hint_index ? m.hint_index - 1 : group.core->log().retained_start();
}

// For each group that retains entries: together they get a quarter of the spare space.
uint64_t Host::RetentionShare() const {
  if (disk_ != DiskState::kOk) return kRetentionShareMin;
  uint64_t bytes = pressure_.spare_bytes, groups = 0;
  for (const auto& [id, group] : groups_) {
    uint64_t retained = group->RetainedBytes();
    bytes += retained;
    groups += retained > kRetentionShareMin / 2 ? 1 : 0;
  }
  return std::max(kRetentionShareMin, bytes / 4 / std::max<uint64_t>(groups, 1));
}

uint64_t Host::RetentionLimit(Group& group, uint64_t needed_bytes) const {
  uint64_t limit = disk_ == DiskState::kOk ? options_.log_bytes_retained : 0;
  // The size is requested early, because it may have to be read from disk.
  if (limit != 0 && limit / 2 <= needed_bytes && options_.retain_up_to_state_size)
    limit = std::max(limit, group.state_machine->StateBytes());
  return std::min(limit, RetentionShare());
}

Index Host::ChooseStart(Group& group) const {
  const Log& log = group.core->log();
  uint64_t entries_kept = options_.log_entries_kept;
  uint64_t bytes_kept = options_.log_bytes_kept;
  if (disk_ != DiskState::kOk) {
    entries_kept = std::min(entries_kept, kEntriesKeptWhenLow);
    bytes_kept = std::min(bytes_kept, kBytesKeptWhenLow);
  }
  uint64_t bytes = group.log_size.BytesBehind(log.start());
  Index target = log.start();
  if (log.last_index() - log.start() > 2 * entries_kept) target = log.last_index() - entries_kept;
  if (bytes > 2 * bytes_kept) target = std::max(target, group.log_size.PlaceLeaving(bytes_kept));
  // A log that was never truncated stays longer, because a corrupt state can be rebuilt from it.
  if (bytes > kTruncateStepBytes && log.start()) target = log.last_index();
  if (target == log.start()) return target;
  Index durable = group.state_machine->DurableIndex();
  target = std::min({target, durable, group.core->applied_index(), log.stable()});
  // The term of a corrupt entry is unknown, but that of the last applied entry is always known.
  if (!log.TermAt(target)) target = group.core->applied_index();
  return target > durable || !log.TermAt(target) ? log.start() : target;
}

Index Host::ChooseRetainedStart(Group& group, Index start) const {
  const Core& core = *group.core;
  Index oldest = core.log().retained_start(), chosen = start;
  auto bytes_after = [&](Index index) { return group.log_size.BytesBetween(index, start); };
  if (Index needed = group.needed_after; needed >= oldest && needed < start) {
    bool fits = bytes_after(needed) < RetentionLimit(group, bytes_after(needed));
    if (fits) chosen = needed;
    group.retention_exceeded = group.retention_exceeded || !fits;
  }
  // Only the disk limits a copy in progress: otherwise one snapshot would follow another.
  auto keep = [&](Index index) {
    if (index >= oldest && index < chosen && bytes_after(index) < RetentionShare()) chosen = index;
  };
  if (group.needed_by_snapshot) keep(std::max(group.needed_after, oldest));
  for (const auto& [to, sender] : group.senders) keep(sender->index());
  for (const auto& [peer, progress] : core.progress()) {
    if (Responds(progress) && DiskOf(core.configuration().StoreOf(peer)) != DiskState::kCritical)
      keep(progress.match());
  }
  // A deletion makes the log store rewrite the remaining entries, so it must free at least half.
  if (bytes_after(chosen) > bytes_after(oldest) / 2) keep(oldest);
  return chosen;
}

void Host::MaybeTruncate(Group& group) {
  const Log& log = group.core->log();
  if (group.core->NeedsRepair()) return;
  Index start = ChooseStart(group);
  Index retained_start = ChooseRetainedStart(group, start);
  if (start == log.start() && retained_start == log.retained_start()) return;
  LogWrite write;
  write.group = group.id;
  write.truncate = {start, *log.TermAt(start), group.core->ConfigurationAt(start)};
  write.retained = log.Describe(retained_start, start);
  KVD_FAULT_POINT(kBeforeTruncate);
  group.core->Compact(start, write.retained);
  group.log_size.CutTo(log.retained_start());
  write.retained.bytes = group.RetainedBytes();
  std::vector<LogWrite> writes;
  writes.push_back(std::move(write));
  SubmitWrite(std::move(writes), {});
  KVD_FAULT_POINT(kAfterTruncate);
}

}  // namespace kvd::raft
