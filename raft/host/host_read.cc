// Linearizable reads: by lease, by ReadIndex, and on followers.
#include <utility>

#include "proto/foundation/base/check.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/types/error.h"
#include "raft/host/host_group.h"

namespace kvd::raft {

std::optional<ReadTicket> Host::TryRead(GroupId id, ReadMode mode) {
  Group* group = Find(id);
  if (mode != ReadMode::kLease || group == nullptr || group->halted) return std::nullopt;
  Core& core = *group->core;
  auto now = loop_->Now();
  bool can = core.IsLeader() && core.HoldsLease(now) && core.applied_index() >= core.commit_index();
  if (!can) return std::nullopt;
  core.NoteUse(now);
  KVD_FAULT_POINT(kReadByLease);
  return ReadTicket{ReadMode::kLease, core.term(), core.commit_index()};
}

void Host::Read(GroupId id, ReadMode mode, ReadCallback read) {
  if (auto ticket = TryRead(id, mode)) return read(*ticket);
  Group* group = Find(id);
  if (group == nullptr || group->halted || !group->core->IsLeader()) {
    return read(NotLeaderError(id, LeaderStore(id), ""));
  }
  auto now = loop_->Now();
  Core& core = *group->core;
  if (mode == ReadMode::kLease && core.HoldsLease(now)) {
    ReadTicket ticket{ReadMode::kLease, core.term(), core.commit_index()};
    group->waiting_reads.push_back({ticket, std::move(read)});
    return;
  }
  uint64_t read_id = group->next_read_id++;
  group->index_reads.emplace(read_id, std::move(read));
  KVD_CHECK(core.ReadIndex(now, read_id).ok());
  KVD_FAULT_POINT(kReadByIndex);
  Schedule(*group);
}

// The state was current after the read had arrived, so the ticket needs no later confirmation.
std::optional<ReadTicket> Host::TryFollowerRead(GroupId id) const {
  const Group* group = Find(id);
  if (group == nullptr || group->halted || group->installing || state_damaged_ ||
      !group->core->HoldsReadLease(loop_->Now())) {
    return std::nullopt;
  }
  return ReadTicket{ReadMode::kReadIndex, group->core->term(), group->core->applied_index()};
}

void Host::FollowerRead(GroupId id, ReadCallback read) {
  if (auto ticket = TryFollowerRead(id)) return read(*ticket);
  Group* group = Find(id);
  if (group == nullptr || group->halted || group->installing || state_damaged_ ||
      !group->core->FollowerRead(loop_->Now(), group->next_read_id).ok()) {
    return read(NotLeaderError(id, LeaderStore(id), ""));
  }
  group->index_reads.emplace(group->next_read_id++, std::move(read));
  Schedule(*group);
}

bool Host::Confirm(GroupId id, const ReadTicket& ticket) const {
  const Group* group = Find(id);
  if (group == nullptr) return false;
  if (ticket.mode == ReadMode::kReadIndex) return true;
  return group->core->term() == ticket.term && group->core->HoldsLease(loop_->Now());
}

void Host::TakeReads(Group& group, const Output& output) {
  for (const ReadState& read : output.reads) {
    KVD_FAULT_POINT(kReadConfirmed);
    auto node = group.index_reads.extract(read.id);
    if (node.empty()) continue;  // FailReads has ended it
    ReadTicket ticket{ReadMode::kReadIndex, group.core->term(), read.index};
    group.waiting_reads.push_back({ticket, std::move(node.mapped())});
  }
  for (uint64_t read_id : output.failed_reads) {
    KVD_FAULT_POINT(kReadsFailed);
    auto node = group.index_reads.extract(read_id);
    if (!node.empty()) node.mapped()(NotLeaderError(group.id, LeaderStore(group.id), ""));
  }
}

void Host::FailReads(Group& group) {
  std::vector<Group::WaitingRead> waiting;
  waiting.swap(group.waiting_reads);
  for (Group::WaitingRead& item : waiting)
    item.read(NotLeaderError(group.id, LeaderStore(group.id), ""));
  for (auto& [id, read] : std::exchange(group.index_reads, {}))
    read(NotLeaderError(group.id, LeaderStore(group.id), ""));
}

void Host::FinishReads(Group& group) {
  if (group.halted) return FailReads(group);
  if (group.waiting_reads.empty()) return;
  std::vector<Group::WaitingRead> waiting;
  waiting.swap(group.waiting_reads);
  for (Group::WaitingRead& item : waiting) {
    if (group.core->applied_index() >= item.ticket.index) {
      item.read(item.ticket);
    } else if (!group.core->IsLeader()) {
      item.read(NotLeaderError(group.id, LeaderStore(group.id), ""));
    } else {
      group.waiting_reads.push_back(std::move(item));
    }
  }
}

}  // namespace kvd::raft
