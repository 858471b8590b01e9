#include "server/request/txn/transactions.h"

#include <algorithm>
#include <atomic>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/runtime/backoff.h"
#include "proto/items/reservation.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/error.h"
#include "proto/types/error_rules.h"
#include "server/group/state/transaction_codec.h"
#include "server/group/usage/quota_exemptions.h"

namespace kvd::service {

using shard::Command;
using shard::CommandResult;
using shard::TransactionStepKind;

namespace {

// How long a write over several groups may meet others' locks before the client is told.
constexpr Duration kPatience = milliseconds(2000);
// A client with a writer identity retries. It must learn that its write is still queued before its
// attempt times out, or it could not rule out that the write was applied.
constexpr Duration kQueuedAttemptMax = milliseconds(1000);
// All groups have to vote within this time.
constexpr Duration kVotesMax = milliseconds(1000);
// So long the coordinator is left to resolve parts, and to tell decisions, before others do.
constexpr Duration kLeftAlone = milliseconds(300);
constexpr Backoff kTransactionBackoff{milliseconds(1), milliseconds(50)};

Command ResolveStep(uint64_t run, const std::string& key, Timestamp at, bool otherwise) {
  Command command = StepOf(TransactionStepKind::kResolve, run, key);
  command.transaction->at = at;
  command.transaction->otherwise = otherwise;
  if (at) command.timestamp = at + 1;
  return command;
}

const std::string& KeyOf(const shard::PreparedPart& part) {
  if (!part.reads.empty()) return part.reads.front();
  if (!part.ranges.empty()) return part.ranges.front().start;
  return part.operations.empty() ? part.otherwise.front().key : part.operations.front().key;
}

}  // namespace

struct Transactions::Run {
  uint64_t sequence = 0;  // rises with each run of a thread
  GroupId group;          // that coordinates
  Command write;
  shard::CommandCallback done;
  std::function<bool(const shard::DataGroup&)> may_begin;  // null: always
  v1::Reservation reservation;
  MonotonicTime began;
  LockQueue::Ticket admission = 0;
  uint32_t attempts = 0;

  // Of the attempt that is under way.
  uint64_t id = 0;
  Term term;
  Epoch epoch;
  WritePart own;
  std::vector<WritePart> others;  // by group ID
  size_t sent = 0;                // prepare steps
  bool locks_own = false;         // it queues for the keys of `own` too
  LockQueue::Ticket own_ticket = 0;
  shard::TransactionVote vote;
  size_t missing = 0;  // votes
  bool deciding = false;
  std::vector<std::string> drained_queues;  // see TransactionStep
  std::unique_ptr<Timer> timer;

  Command StepFor(const WritePart& part, TransactionStepKind kind) const {
    Command step = part.Of(write, kind, id);
    step.transaction->drained_queues = drained_queues;
    return step;
  }
};

Transactions::~Transactions() {
  lifetime_.End();
  // The order of addresses would differ between replays of a simulated run.
  std::vector<RunPtr> runs(runs_.begin(), runs_.end());
  runs_.clear();
  std::ranges::sort(runs, {}, &Run::sequence);
  for (const RunPtr& run : runs) {
    run->timer.reset();
    run->done(run->deciding ? OutcomeUnknownError("the store is stopping")
                            : absl::UnavailableError("the store is stopping"));
  }
}

void Transactions::Begin(GroupId group, Command write, const v1::Reservation& reservation,
                         shard::CommandCallback done,
                         std::function<bool(const shard::DataGroup&)> may_begin) {
  static std::atomic<uint64_t> last_sequence = 0;
  auto run = std::make_shared<Run>();
  run->sequence = ++last_sequence;
  run->group = group;
  run->may_begin = std::move(may_begin);
  run->write = std::move(write);
  run->done = std::move(done);
  run->reservation = reservation;
  run->began = loop_->Now();
  runs_.insert(run);
  Start(run);
}

// Whether it is known which groups have the keys.
bool Transactions::Divide(Router* router, Run* run) {
  std::map<GroupId, WritePart> parts = PartsOf(router, run->write);
  if (parts.contains(GroupId()) || !parts.contains(run->group)) return false;
  run->own = std::move(parts.extract(run->group).mapped());
  run->others.clear();
  for (auto& [group, part] : parts) run->others.push_back(std::move(part));
  return true;
}

void Transactions::Start(const RunPtr& run) {
  shard::DataGroup* group = router_->To(run->group).here;
  bool may =
      group != nullptr && group->leads() && (run->may_begin == nullptr || run->may_begin(*group));
  if (!may) return Finish(run, NotLeaderError(run->group, StoreId(), ""));
  const shard::ShardDescriptor* shard = group->meta().shards.Serving(run->write.PrimaryKey());
  run->term = group->term();
  run->vote = shard::TransactionVote();
  run->vote.operations.items.resize(run->write.operations.size());
  run->vote.otherwise.items.resize(run->write.otherwise.size());
  if (shard == nullptr || !Divide(router_, run.get()))
    return GiveUp(run,
                  BusyError("this store does not know the owners of the write's keys yet", 50));
  run->epoch = shard->epoch;
  // Others would be locked in vain.
  for (const auto* operations : {&run->write.operations, &run->write.otherwise}) {
    for (const shard::Operation& op : *operations) {
      if (group->handlers().transactions.IsKeptClear(op.key))
        return GiveUp(run, BusyError("the shard is about to leave the group", 50));
    }
  }
  if (run->others.empty()) {
    // The map has been corrected meanwhile.
    admissions_.Release(std::exchange(run->admission, 0));
    runs_.erase(run);
    return group->Submit(std::move(run->write), std::move(run->done));
  }
  // The holder of the admission may be a write that this run's reservation delays.
  bool reserves = run->reservation.id() != 0;
  if (!reserves && run->admission == 0 && !Admit(run)) return;
  run->locks_own = run->attempts > 0 || !participant_.locks().IsFree(OwnClaim(*run));
  bool ordered = run->locks_own || run->others.size() == 1;
  run->id = (loop_->random().Next() | 3) - (ordered ? 1 : 0);
  open_.insert(run->id);
  if (group->cluster_version() >= kServedRecipesClusterVersion)
    run->drained_queues = shard::DrainedQueues(run->write.operations);
  run->missing = run->others.size();
  run->sent = 0;
  Advance(run);
}

// Only one write for each contended key then waits at that key's group.
bool Transactions::Admit(const RunPtr& run) {
  LockClaim claim;
  for (const WritePart& part : run->others) part.AddKeysTo(run->write, &claim);
  run->admission =
      admissions_.Enqueue(std::move(claim), run->write.attempt, Resume(run, &Transactions::Start));
  if (admissions_.IsGranted(run->admission)) return true;
  run->timer = loop_->After(
      run->write.writer ? kQueuedAttemptMax : kPatience, [this, weak = std::weak_ptr<Run>(run)] {
        if (RunPtr late = weak.lock();
            runs_.contains(late) && !admissions_.IsGranted(late->admission))
          Finish(late,
                 BusyError(absl::StrCat("earlier writes are queued for the same keys, such as ",
                                        Printable(late->others.front().key)),
                           5));
      });
  return false;
}

LockClaim Transactions::OwnClaim(const Run& run) {
  LockClaim claim;
  claim.single_entry = true;
  run.own.AddKeysTo(run.write, &claim);
  return claim;
}

std::function<void()> Transactions::Resume(const RunPtr& run,
                                           void (Transactions::*next)(const RunPtr&)) {
  return [this, next, weak = std::weak_ptr<Run>(run), id = run->id] {
    loop_->Post([this, next, weak, id, alive = lifetime_.Observe()] {
      RunPtr waiting = weak.lock();
      if (!alive.expired() && runs_.contains(waiting) && waiting->id == id) (this->*next)(waiting);
    });
  };
}

void Transactions::Advance(const RunPtr& run) {
  uint64_t id = run->id;
  auto give_up_later = [&](const char* why) {
    run->timer = loop_->After(kVotesMax, [this, weak = std::weak_ptr<Run>(run), id, why] {
      RunPtr late = weak.lock();
      if (runs_.contains(late) && late->id == id && !late->deciding)
        GiveUp(late, BusyError(why, 50));
    });
  };
  bool all_sent = run->sent == run->others.size();
  if (run->locks_own && run->own_ticket == 0 &&
      (all_sent || run->group < run->others[run->sent].group)) {
    LockQueue& locks = participant_.locks();
    run->own_ticket =
        locks.Enqueue(OwnClaim(*run), run->write.attempt, Resume(run, &Transactions::Advance));
    if (!locks.IsGranted(run->own_ticket))
      return give_up_later("other writes have locked some of the write's keys");
  }
  if (all_sent) return Decide(run);
  give_up_later("a group that owns some of the write's keys did not respond");
  v1::Reservation reservation = run->reservation;
  if (loop_->Now() > run->began + milliseconds(kReservationMillisMax)) {
    reservation.Clear();
    reservation.set_id(kOldestReservationId);
  }
  size_t end = MayWaitForLocks(id) ? run->sent + 1 : run->others.size();
  // A response that comes at once may end this attempt.
  while (run->id == id && run->sent < end) {
    size_t index = run->sent++;
    const WritePart& part = run->others[index];
    send_(part.key, run->StepFor(part, TransactionStepKind::kPrepare), reservation,
          lifetime_.Bind([this, run, id, index](const auto& answer) {
            if (run->id == id && run->missing > 0) OnVote(run, run->others[index], answer);
          }));
  }
}

void Transactions::OnVote(const RunPtr& run, const WritePart& part,
                          const absl::StatusOr<std::string>& answer) {
  if (!answer.ok()) return GiveUp(run, answer.status());
  auto vote = shard::DecodeTransactionVote(*answer);
  if (!vote) return GiveUp(run, absl::InternalError("a group's vote is malformed"));
  shard::TransactionVote& all = run->vote;
  all.prepared = std::max(all.prepared, vote->prepared);
  if (!vote->conditions_held && vote->failed_condition < part.conditions.size()) {
    uint32_t place = part.conditions[vote->failed_condition];
    if (all.conditions_held || place < all.failed_condition) {
      all.failed_condition = place;
      all.current_version = vote->current_version;
    }
    all.conditions_held = false;
  }
  all.operations.Merge(vote->operations, part.operations);
  all.otherwise.Merge(vote->otherwise, part.otherwise);
  if (--run->missing == 0 || MayWaitForLocks(run->id)) Advance(run);
}

void Transactions::Decide(const RunPtr& run) {
  shard::DataGroup* group = router_->To(run->group).here;
  if (group == nullptr) return GiveUp(run, NotLeaderError(run->group, StoreId(), ""));
  Command command = run->StepFor(run->own, TransactionStepKind::kDecide);
  command.timestamp = run->vote.prepared + 1;
  shard::TransactionStep& step = *command.transaction;
  step.term = run->term;
  step.epoch = run->epoch;
  step.others = run->vote;
  step.condition_places = run->own.conditions;
  step.operation_places = run->own.operations;
  step.otherwise_places = run->own.otherwise;
  for (const WritePart& part : run->others) step.parts.push_back(part.key);
  run->deciding = true;
  group->Submit(std::move(command),
                lifetime_.Bind([this, run](auto result) { OnDecided(run, std::move(result)); }));
}

void Transactions::OnDecided(const RunPtr& run, absl::StatusOr<CommandResult> result) {
  run->deciding = false;
  bool unknown = !result.ok() && ReasonOf(result.status()) == ErrorReason::kOutcomeUnknown;
  if (!result.ok() && !unknown) return GiveUp(run, result.status());
  open_.erase(run->id);
  // It may be committed yet: the groups will ask the next leader.
  if (unknown) return Finish(run, std::move(result));
  shard::TransactionDecision decision;
  decision.run = run->id;
  decision.otherwise = !result->conditions_held;
  for (const WritePart& part : run->others) decision.parts.push_back(part.key);
  bool now = !result->duplicate;
  if (now) decision.at = result->applied_at;
  // An earlier attempt was one group's: what others' operations gave, beside puts, is not known.
  const auto& operations = decision.otherwise ? run->write.otherwise : run->write.operations;
  bool told = now || result->several_groups ||
              std::all_of(operations.begin(), operations.end(), [](const shard::Operation& op) {
                return op.type == shard::Operation::Type::kPut;
              });
  if (!told) {
    result = OutcomeUnknownError(
        "the write was applied, but its keys now span several groups: the results of its "
        "operations are not available");
  }
  Finish(run, std::move(result));
  Tell(run->group, decision, run->reservation);
}

void Transactions::GiveUp(const RunPtr& run, const absl::Status& why) {
  // Late responses belong to another attempt from now on.
  uint64_t id = std::exchange(run->id, 0);
  if (open_.erase(id) != 0) {
    for (size_t i = 0; i < run->sent; ++i) {
      const std::string& key = run->others[i].key;
      send_(key, ResolveStep(id, key, Timestamp(), false), {}, [](const auto&) {});
    }
  }
  participant_.locks().Release(std::exchange(run->own_ticket, 0));
  ++run->attempts;
  run->timer.reset();
  Duration pause = kTransactionBackoff.JitteredDelay(run->attempts, &loop_->random());
  if (IsRetryable(why) && loop_->Now() + pause < run->began + kPatience) {
    run->timer = loop_->After(pause, [this, weak = std::weak_ptr<Run>(run)] {
      RunPtr again = weak.lock();
      if (again == nullptr) return;
      again->timer.reset();
      Start(again);
    });
    return;
  }
  // Another group's leader or shards are not for the client to look for.
  bool told = !IsRetryable(why) || ActionFor(why) == ErrorAction::kWait;
  Finish(run, told ? why : BusyError(absl::StrCat("another group: ", why.message()), 50));
}

void Transactions::Finish(const RunPtr& run, absl::StatusOr<CommandResult> result) {
  run->timer.reset();
  participant_.locks().Release(std::exchange(run->own_ticket, 0));
  admissions_.Release(std::exchange(run->admission, 0));
  runs_.erase(run);
  run->done(std::move(result));
}

// Of a write that is not committed, too.
void Transactions::Tell(GroupId group, const shard::TransactionDecision& decision,
                        const v1::Reservation& reservation) {
  auto left = std::make_shared<size_t>(decision.parts.size());
  for (const std::string& key : decision.parts) {
    send_(key, ResolveStep(decision.run, key, decision.at, decision.otherwise), reservation,
          lifetime_.Bind(
              [this, left, group, run = decision.run, committed = static_cast<bool>(decision.at)](
                  const absl::StatusOr<std::string>& answer) {
                if (!answer.ok() || --*left != 0 || !committed) return;
                shard::DataGroup* here = router_->To(group).here;
                if (here != nullptr) here->handlers().transactions.NoteResolved(run);
              }));
  }
}

bool Transactions::IsDue(GroupId group, uint64_t run) {
  MonotonicTime now = loop_->Now();
  Known& known = known_[{group, run}];
  bool due = known.next != kLongAgo && now >= known.next;
  if (due || known.next == kLongAgo) known.next = now + kLeftAlone;
  return due;
}

void Transactions::Tend(shard::DataGroup* group) {
  GroupId id = group->group();
  const shard::TransactionTable& table = group->meta().transactions;
  std::erase_if(known_, [&](const auto& entry) {
    uint64_t run = entry.first.second;
    return entry.first.first == id && !table.parts().contains(run) &&
           !table.decisions().contains(run);
  });
  std::vector<const shard::PreparedPart*> parts;
  for (const auto& [run, part] : table.parts()) {
    if (IsDue(id, run)) parts.push_back(&part);
  }
  std::vector<const shard::TransactionDecision*> decisions;
  for (const auto& [run, decision] : table.decisions()) {
    if (IsDue(id, run)) decisions.push_back(&decision);
  }
  // Answers come later: none changes the table here.
  for (const auto* part : parts) Settle(id, *part);
  for (const auto* decision : decisions) Tell(id, *decision, {});
}

void Transactions::Settle(GroupId group, const shard::PreparedPart& part) {
  send_(part.primary, StepOf(TransactionStepKind::kSettle, part.run, part.primary), {},
        lifetime_.Bind([this, group, run = part.run](const auto& answer) {
          if (!answer.ok()) return;
          auto fate = shard::DecodeTransactionFate(*answer);
          shard::DataGroup* here = router_->To(group).here;
          if (!fate || fate->open || here == nullptr || !here->leads()) return;
          auto left = here->meta().transactions.parts().find(run);
          if (left != here->meta().transactions.parts().end()) Resolve(group, left->second, *fate);
        }));
}

void Transactions::Resolve(GroupId group, const shard::PreparedPart& part,
                           const shard::TransactionFate& fate) {
  participant_.Resolve(router_->To(group).here,
                       ResolveStep(part.run, KeyOf(part), fate.at, fate.otherwise), /*yields=*/true,
                       [](const auto&) {});
}

}  // namespace kvd::service
