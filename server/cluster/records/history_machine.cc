#include "server/cluster/records/history_machine.h"

#include <algorithm>
#include <vector>

#include "server/storage/records/message_record.h"

namespace kvd::node {
namespace {

using internal::v1::HistoryFork;

// Every report to a store carries the record, so the ranges of a fork are widened to these limits.
constexpr size_t kForkRangesMax = 64;
constexpr size_t kForkKeyBytesMax = 64;

void SetForkRanges(std::vector<KeyRange> ranges, HistoryFork* fork) {
  std::ranges::sort(ranges, {}, &KeyRange::start);
  fork->clear_ranges();
  for (KeyRange& range : ranges) {
    range.start = range.start.substr(0, kForkKeyBytesMax);
    if (range.end.size() > kForkKeyBytesMax)
      range.end = PrefixEnd(range.end.substr(0, kForkKeyBytesMax));
    v1::KeyRange* last = fork->ranges().empty() ? nullptr : &*fork->mutable_ranges()->rbegin();
    bool full = static_cast<size_t>(fork->ranges_size()) == kForkRangesMax;
    if (last == nullptr || (!full && !last->end().empty() && last->end() < range.start)) {
      last = fork->add_ranges();
      last->set_start(range.start);
      last->set_end(range.end);
    } else if (!last->end().empty() && (range.end.empty() || range.end > last->end())) {
      last->set_end(range.end);
    }
  }
}

// The group may already serve a shard that the controller still records as moving to it.
std::vector<KeyRange> RangesOfGroup(const shardctrler::State& cluster, GroupId group) {
  if (!group) return {KeyRange()};
  std::vector<KeyRange> ranges;
  const shardctrler::ShardMap& shards = cluster.shards();
  for (auto shard = shards.shards().begin(); shard != shards.end(); ++shard) {
    const shardctrler::Operation* open = cluster.FindOperation(shard->second.operation);
    if (shard->second.group == group || (open != nullptr && open->to == group))
      ranges.push_back(shards.RangeOf(shard));
  }
  return ranges;
}

// 0 unless the first data group is still being created. Its clock starts at the result.
Timestamp CreationOfNewCluster(const shardctrler::State& cluster) {
  for (const auto& [id, operation] : cluster.operations()) {
    if (operation.kind == shardctrler::OperationKind::kCreateGroup && operation.shard &&
        operation.group == shardctrler::kControllerGroup + 1 &&
        shardctrler::IsOpen(operation.phase))
      return operation.opened;
  }
  return {};
}

// The result refuses everything that either fork refuses.
void MergeForks(const HistoryFork& older, HistoryFork* newer) {
  std::vector<KeyRange> ranges;
  for (const HistoryFork* fork : {&older, static_cast<const HistoryFork*>(newer)}) {
    for (const v1::KeyRange& range : fork->ranges()) ranges.push_back({range.start(), range.end()});
  }
  newer->set_kept(std::min(older.kept(), newer->kept()));
  newer->set_resumed(std::max(older.resumed(), newer->resumed()));
  SetForkRanges(std::move(ranges), newer);
}

}  // namespace

absl::Status HistoryMachine::Load(const RecordReader& reader, Timestamp at) {
  return storage::LoadMessage(reader, kByte, at, &record_);
}

absl::StatusOr<std::string> HistoryMachine::Apply(std::string_view command,
                                                  const Position& position, RecordSink* records) {
  internal::v1::HistoryCommand parsed;
  if (!parsed.ParseFromString(std::string(command.substr(1))))
    return absl::InvalidArgumentError("history: malformed command");
  if (record_.eras().empty()) {
    record_.set_nonce(cluster_->identity().birth);
    record_.set_created(CreationOfNewCluster(*cluster_).value());
  }
  AddMark(parsed.begins_era(), position.timestamp);
  if (parsed.has_fork()) AddFork(parsed.fork(), position.timestamp);
  if (parsed.change().timestamp() > record_.changed_at())
    AddChange(parsed.change(), position.timestamp);
  records->Put(std::string(1, kByte), record_.SerializeAsString());
  return std::string();
}

void HistoryMachine::AddMark(bool begins_era, Timestamp mark) {
  // A recovered controller may have lost marks, although the data groups have lost nothing.
  bool recovered = record_.recovery_epoch() != cluster_->identity().reign;
  record_.set_recovery_epoch(cluster_->identity().reign);
  auto& eras = *record_.mutable_eras();
  if (eras.empty() || (begins_era && !recovered)) eras.Add()->set_first(mark.value());
  eras.rbegin()->set_last(mark.value());
  if (eras.size() <= kErasMax) return;
  eras[1].set_first(eras[0].first());
  eras.erase(eras.begin());
}

bool HistoryMachine::HasFork(uint64_t group_id, uint64_t recovery_id) const {
  return std::ranges::any_of(record_.forks(), [&](const HistoryFork& fork) {
    return fork.group_id() == group_id && fork.recovery_id() == recovery_id;
  });
}

void HistoryMachine::AddChange(const internal::v1::HistoryCommand::Change& change, Timestamp mark) {
  record_.set_changed_at(change.timestamp());
  if (change.forks()) {
    HistoryFork fork;
    fork.set_recovery_id(change.timestamp());
    fork.set_kept(change.kept());
    fork.set_resumed(change.timestamp());
    fork.set_truncates(!change.has_ancestor());
    AddFork(std::move(fork), mark);
  }
  for (const auto& ancestor : std::exchange(*record_.mutable_ancestors(), {}))
    AddAncestor(ancestor.history(), std::min(ancestor.until(), change.kept()));
  if (!change.has_ancestor()) return;
  for (const auto& ancestor : change.ancestor().ancestors())
    AddAncestor(ancestor.history(), std::min(ancestor.until(), change.kept()));
  AddAncestor(change.ancestor(), change.kept());
  if (change.forks()) record_.set_forced_at(change.timestamp());
}

void HistoryMachine::AddAncestor(internal::v1::HistoryRecord history, uint64_t until) {
  if (until == 0 || history.nonce() == record_.nonce()) return;
  auto& ancestors = *record_.mutable_ancestors();
  auto same = [&history](const auto& ancestor) {
    return ancestor.history().nonce() == history.nonce();
  };
  ancestors.erase(std::remove_if(ancestors.begin(), ancestors.end(), same), ancestors.end());
  if (ancestors.size() == kAncestorsMax) ancestors.erase(ancestors.begin());
  history.clear_ancestors();
  internal::v1::HistoryAncestor* added = ancestors.Add();
  *added->mutable_history() = std::move(history);
  added->set_until(until);
}

void HistoryMachine::AddFork(HistoryFork fork, Timestamp mark) {
  if (HasFork(fork.group_id(), fork.recovery_id())) return;
  fork.set_mark(mark.value());
  if (fork.resumed() == 0) fork.set_resumed(mark.value());
  SetForkRanges(RangesOfGroup(*cluster_, GroupId(fork.group_id())), &fork);
  auto& forks = *record_.mutable_forks();
  *forks.Add() = std::move(fork);
  if (forks.size() <= kForksMax) return;
  MergeForks(forks[0], &forks[1]);
  forks.erase(forks.begin());
}

}  // namespace kvd::node
