#include "raft/host/replica/pending_reads.h"

#include <utility>

#include "proto/foundation/base/check.h"
#include "proto/foundation/base/fault_point.h"

namespace kvd::raft {

std::optional<ReadTicket> PendingReads::TryRead(ReadMode mode) {
  if (mode != ReadMode::kLease || replica_.halted) return std::nullopt;
  Core& core = *replica_.core;
  auto now = replica_.loop->Now();
  bool can = core.IsLeader() && core.HoldsLease(now) && core.applied_index() >= core.commit_index();
  if (!can) return std::nullopt;
  core.NoteUse(now);
  KVD_FAULT_POINT(kReadByLease);
  return ReadTicket{ReadMode::kLease, core.term(), core.commit_index()};
}

void PendingReads::Read(ReadMode mode, ReadCallback&& read) {
  if (auto ticket = TryRead(mode)) return read(*ticket);
  if (replica_.halted || !replica_.core->IsLeader()) {
    return read(replica_.NotLeader());
  }
  auto now = replica_.loop->Now();
  Core& core = *replica_.core;
  if (mode == ReadMode::kLease && core.HoldsLease(now)) {
    ReadTicket ticket{ReadMode::kLease, core.term(), core.commit_index()};
    waiting_reads_.push_back({ticket, std::move(read)});
    return;
  }
  uint64_t read_id = next_read_id_++;
  index_reads_.emplace(read_id, std::move(read));
  KVD_CHECK(core.ReadIndex(now, read_id).ok());
  KVD_FAULT_POINT(kReadByIndex);
  replica_.Schedule();
}

// The state was current after the read had arrived, so the ticket needs no later confirmation.
std::optional<ReadTicket> PendingReads::TryFollowerRead() const {
  if (replica_.halted || replica_.installing || replica_.stores.state_damaged() ||
      !replica_.core->HoldsReadLease(replica_.loop->Now())) {
    return std::nullopt;
  }
  return ReadTicket{ReadMode::kReadIndex, replica_.core->term(), replica_.core->applied_index()};
}

void PendingReads::FollowerRead(ReadCallback&& read) {
  if (auto ticket = TryFollowerRead()) return read(*ticket);
  if (replica_.halted || replica_.installing || replica_.stores.state_damaged() ||
      !replica_.core->FollowerRead(replica_.loop->Now(), next_read_id_).ok()) {
    return read(replica_.NotLeader());
  }
  index_reads_.emplace(next_read_id_++, std::move(read));
  replica_.Schedule();
}

bool PendingReads::Confirm(const ReadTicket& ticket) const {
  if (ticket.mode == ReadMode::kReadIndex) return true;
  return replica_.core->term() == ticket.term && replica_.core->HoldsLease(replica_.loop->Now());
}

void PendingReads::OnOutput(const Output& output) {
  for (const ReadState& read : output.reads) {
    KVD_FAULT_POINT(kReadConfirmed);
    auto node = index_reads_.extract(read.id);
    if (node.empty()) continue;  // FailAll has ended it
    ReadTicket ticket{ReadMode::kReadIndex, replica_.core->term(), read.index};
    waiting_reads_.push_back({ticket, std::move(node.mapped())});
  }
  for (uint64_t read_id : output.failed_reads) {
    KVD_FAULT_POINT(kReadsFailed);
    auto node = index_reads_.extract(read_id);
    if (!node.empty()) node.mapped()(replica_.NotLeader());
  }
}

void PendingReads::FailAll() {
  std::vector<WaitingRead> waiting;
  waiting.swap(waiting_reads_);
  for (WaitingRead& item : waiting) item.read(replica_.NotLeader());
  for (auto& [id, read] : std::exchange(index_reads_, {})) read(replica_.NotLeader());
}

void PendingReads::Finish() {
  if (replica_.halted) return FailAll();
  if (waiting_reads_.empty()) return;
  std::vector<WaitingRead> waiting;
  waiting.swap(waiting_reads_);
  for (WaitingRead& item : waiting) {
    if (replica_.core->applied_index() >= item.ticket.index) {
      item.read(item.ticket);
    } else if (!replica_.core->IsLeader()) {
      item.read(replica_.NotLeader());
    } else {
      waiting_reads_.push_back(std::move(item));
    }
  }
}

}  // namespace kvd::raft
