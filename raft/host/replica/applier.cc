#include "raft/host/replica/applier.h"

#include "proto/foundation/base/check.h"
#include "proto/foundation/base/fault_point.h"

namespace kvd::raft {

namespace {
// How soon a state machine that took nothing is asked again.
constexpr Duration kStallLook = milliseconds(2);
}  // namespace

absl::Status Applier::Propose(std::string&& command, std::unique_ptr<Proposal>* proposal,
                              Batching batching) {
  if (proposals_.size() >= replica_.options.proposals_max) {
    return BusyError("too many commands are waiting to be committed", 20);
  }
  if ((stalled_ || !committed_.empty()) &&
      replica_.host.owner.UnappliedBytes() >= replica_.options.core.uncommitted_bytes_max) {
    return BusyError("too many bytes are waiting to be applied", 50);
  }
  uint64_t bytes = command.size();
  auto index = replica_.core->Propose(replica_.loop->Now(), std::move(command), batching);
  if (!index.ok()) {
    KVD_FAULT_POINT(kProposeRefused);
    return index.status();
  }
  ++replica_.host.counters.proposals;
  ++replica_.host.proposals_waiting;
  if (batching == Batching::kJoin) {
    KVD_CHECK(!proposals_.empty() && proposals_.back().index == *index);
    proposals_.back().proposal->next = proposal->get();
  }
  proposals_.push_back({*index, replica_.core->term(), std::move(*proposal)});
  replica_.Schedule();
  replica_.host.NoteTakenIn(bytes);
  KVD_FAULT_POINT(kProposed);
  return absl::OkStatus();
}

bool Applier::CanApply() {
  bool stalled = !replica_.state_machine->CanApply();
  if (stalled && !stalled_) ++replica_.host.counters.apply_stalls;
  stalled_ = stalled;
  if (stalled && stall_timer_ == nullptr) {
    stall_timer_ = replica_.loop->After(kStallLook, [this] {
      stall_timer_.reset();
      replica_.Schedule();
    });
  }
  return !stalled;
}

void Applier::ApplyCommitted() {
  if (committed_.empty() || replica_.halted || stalled_) return;
  std::vector<ApplyItem> items;
  items.reserve(committed_.size());
  auto next = proposals_.begin();
  for (const EntryPtr& entry : committed_) {
    while (next != proposals_.end() && next->index < entry->index) ++next;
    bool mine = next != proposals_.end() && next->Is(*entry);
    items.push_back({entry.get(), mine ? next->proposal.get() : nullptr});
  }
  KVD_FAULT_POINT(kBeforeApply);
  auto applied = replica_.state_machine->Apply(items);
  size_t done = applied.ok() ? *applied : items.size();
  if (done == 0) return;
  std::vector<EntryPtr> entries = std::move(committed_);
  committed_.assign(entries.begin() + static_cast<ptrdiff_t>(done), entries.end());
  entries.resize(done);
  std::vector<std::pair<std::unique_ptr<Proposal>, bool>> finished;  // with: applied
  for (const EntryPtr& entry : entries) {
    while (!proposals_.empty() && proposals_.front().index <= entry->index) {
      Pending pending = std::move(proposals_.front());
      proposals_.pop_front();
      --replica_.host.proposals_waiting;
      finished.emplace_back(std::move(pending.proposal), pending.Is(*entry));
    }
  }
  if (!applied.ok()) {
    for (auto& [proposal, was_applied] : finished) {
      proposal->Finish(OutcomeUnknownError("the state of this replica is corrupt"));
    }
    return Halt();
  }
  KVD_FAULT_POINT(kAfterApply);
  replica_.host.counters.entries_applied += done;
  replica_.core->OnApplied(entries.back()->index);
  for (auto& [proposal, was_applied] : finished) {
    proposal->Finish(was_applied ? absl::OkStatus() : replica_.NotLeader());
  }
  KVD_FAULT_POINT(kAnswered);
  // More may be committed than one output carries.
  replica_.Schedule();
}

// What was proposed here is committed, or will be: others apply it.
void Applier::Halt() {
  replica_.halted = true;
  FailProposals();
  reads_.FailAll();
}

void Applier::FailProposals() {
  // In the log of the old term they may still be committed by a new leader.
  std::deque<Pending> proposals;
  proposals.swap(proposals_);
  replica_.host.proposals_waiting -= proposals.size();
  for (Pending& pending : proposals) {
    pending.proposal->Finish(
        OutcomeUnknownError("leadership was lost before the command was committed"));
  }
}

}  // namespace kvd::raft
