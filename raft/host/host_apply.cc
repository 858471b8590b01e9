// The host's dealings with state machines: apply and respond.
#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/fault_point.h"
#include "proto/types/error.h"
#include "raft/host/host_group.h"

namespace kvd::raft {

namespace {
// How soon a state machine that took nothing is asked again.
constexpr Duration kStallLook = milliseconds(2);
}  // namespace

bool Host::CanApply(Group& group) {
  bool stalled = !group.state_machine->CanApply();
  if (stalled && !group.stalled) ++counters_.apply_stalls;
  group.stalled = stalled;
  if (stalled && group.stall_timer == nullptr) {
    group.stall_timer = loop_->After(kStallLook, [this, id = group.id] {
      Group* group = Find(id);
      if (group == nullptr) return;
      group->stall_timer.reset();
      Schedule(*group);
    });
  }
  return !stalled;
}

void Host::ApplyCommitted(Group& group) {
  if (group.committed.empty() || group.halted || group.stalled) return;
  std::vector<ApplyItem> items;
  items.reserve(group.committed.size());
  auto next = group.proposals.begin();
  for (const EntryPtr& entry : group.committed) {
    while (next != group.proposals.end() && next->index < entry->index) ++next;
    bool mine = next != group.proposals.end() && next->Is(*entry);
    items.push_back({entry.get(), mine ? next->proposal.get() : nullptr});
  }
  KVD_FAULT_POINT(kBeforeApply);
  auto applied = group.state_machine->Apply(items);
  size_t done = applied.ok() ? *applied : items.size();
  if (done == 0) return;
  std::vector<EntryPtr> entries = std::move(group.committed);
  group.committed.assign(entries.begin() + static_cast<ptrdiff_t>(done), entries.end());
  entries.resize(done);
  std::vector<std::pair<std::unique_ptr<Proposal>, bool>> finished;  // with: applied
  for (const EntryPtr& entry : entries) {
    while (!group.proposals.empty() && group.proposals.front().index <= entry->index) {
      Group::Pending pending = std::move(group.proposals.front());
      group.proposals.pop_front();
      --proposals_waiting_;
      finished.emplace_back(std::move(pending.proposal), pending.Is(*entry));
    }
  }
  if (!applied.ok()) {
    for (auto& [proposal, was_applied] : finished) {
      proposal->Finish(OutcomeUnknownError("the state of this replica is corrupt"));
    }
    return Halt(group);
  }
  KVD_FAULT_POINT(kAfterApply);
  counters_.entries_applied += done;
  group.core->OnApplied(entries.back()->index);
  for (auto& [proposal, was_applied] : finished) {
    proposal->Finish(was_applied ? absl::OkStatus()
                                 : NotLeaderError(group.id, LeaderStore(group.id), ""));
  }
  KVD_FAULT_POINT(kAnswered);
  // More may be committed than one output carries.
  Schedule(group);
}

void Host::ResumeApplying(GroupId id) {
  if (Group* group = Find(id)) Schedule(*group);
}

// What was proposed here is committed, or will be: others apply it.
void Host::Halt(Group& group) {
  group.halted = true;
  FailProposals(group);
  FailReads(group);
}

bool Host::RoleChanged(const Group& group) {
  bool leads = group.core->IsLeader();
  return leads != group.led || (leads && group.led_term != group.core->term());
}

void Host::OnRoleChange(Group& group) {
  if (!RoleChanged(group)) return;
  bool leads = group.core->IsLeader();
  if (group.led) {
    KVD_FAULT_POINT(kLostLeadership);
    FailProposals(group);
    group.replays.clear();
    group.write_limit = 0;
    group.replay_pace.Lift();
    group.cold_entries->Forget();
    if (group.membership_done) {
      auto done = std::move(group.membership_done);
      group.membership_done = nullptr;
      done(OutcomeUnknownError("leadership was lost during the membership change"));
    }
  }
  group.retention_exceeded = false;
  group.led = leads;
  group.led_term = group.core->term();
  if (leads) {
    ++counters_.elections_won;
    if (group.led_term == group.transfer_term) ++counters_.transfers_received;
    KVD_FAULT_POINT(kBecameLeader);
  }
  group.state_machine->OnRoleChange(leads, group.core->term());
}

void Host::AnnounceLeader(Group& group) {
  ReplicaId leader =
      group.core->LeaderExpectedBy() == kLongAgo ? group.core->leader() : ReplicaId();
  if (leader == group.announced_leader) return;
  group.announced_leader = leader;
  if (leader) group.state_machine->OnLeaderKnown();
}

void Host::FailProposals(Group& group) {
  // In the log of the old term they may still be committed by a new leader.
  std::deque<Group::Pending> proposals;
  proposals.swap(group.proposals);
  proposals_waiting_ -= proposals.size();
  for (Group::Pending& pending : proposals) {
    pending.proposal->Finish(
        OutcomeUnknownError("leadership was lost before the command was committed"));
  }
}

void Host::CheckMembershipDone(Group& group) {
  if (!group.membership_done) return;
  // The final configuration too must be committed: until then the old members are needed.
  if (group.core->applied_index() < group.membership_index ||
      group.core->configuration().IsJoint() ||
      group.core->applied_index() < group.core->configuration_index()) {
    return;
  }
  KVD_FAULT_POINT(kMembershipDone);
  auto done = std::move(group.membership_done);
  group.membership_done = nullptr;
  done(absl::OkStatus());
}

}  // namespace kvd::raft
