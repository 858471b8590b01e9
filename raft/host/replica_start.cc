// Starts a replica from its log and its state. The two are not written together (two instances, no
// atomicity between them), and either may be corrupt.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "raft/host/replica.h"

namespace kvd::raft {
namespace {

bool IsDamaged(const EntryPtr& entry) { return entry->type == EntryType::kDamaged; }

// Whether the log at its own place for the state's position says the same as the state, or can't
// tell.
bool Agree(const GroupLog& log, const SnapshotMeta& applied) {
  if (applied.index == log.start.index) return applied.term == log.start.term;
  if (applied.index > log.start.index + log.entries.size()) return false;
  const EntryPtr& entry = log.entries[applied.index - log.start.index - 1];
  return entry->term == applied.term || (IsDamaged(entry) && !entry->term);
}

// The process ended between installing a snapshot and resetting the log: what the log holds is of
// another history.
LogWrite BeginBehindState(GroupLog& log, const SnapshotMeta& applied) {
  log.start = applied;
  log.entries.clear();
  log.suspects.clear();
  log.hard_state.commit = applied.index;
  if (applied.term > log.hard_state.term)
    log.hard_state = {applied.term, ReplicaId(), applied.index};
  LogWrite write;
  write.group = log.group;
  write.replica = log.replica;
  write.reset = applied;
  write.hard_state = log.hard_state;
  return write;
}

// What is damaged and long applied is not needed: the log begins behind the state from now on.
LogWrite ForgetWhatIsApplied(GroupLog& log, const SnapshotMeta& applied) {
  auto count = static_cast<ptrdiff_t>(applied.index - log.start.index);
  log.entries.erase(log.entries.begin(), log.entries.begin() + count);
  std::erase_if(log.suspects, [&](const Suspect& s) { return s.entry->index <= applied.index; });
  log.start = applied;
  LogWrite write;
  write.group = log.group;
  write.truncate = applied;
  return write;
}

// A replica that needs others to mend it must have others.
absl::Status CheckNotAlone(const Core& core, const SnapshotMeta& applied) {
  const Configuration& configuration = core.configuration();
  if (!configuration.IsVoter(core.id()) || configuration.voters.size() != 1)
    return absl::OkStatus();
  if (core.NeedsRepair()) {
    return absl::DataLossError(
        absl::StrCat("the Raft log's entry ", core.damaged().rbegin()->value(),
                     " is corrupt and may have been acknowledged, and there is no other replica to "
                     "repair it from; restore the data directory from a backup"));
  }
  if (!core.NeedsState()) return absl::OkStatus();
  return absl::DataLossError(absl::StrCat(
      "the state ends at index ", applied.index.value(), " but the log begins after ",
      core.log().start().value(),
      ", and no other replica has the missing entries; restore the data directory from a backup"));
}

}  // namespace

Replica::Replica(HostContext* host, const GroupLog& log, StateMachine* state_machine)
    : host_(*host),
      state_{.host = *host,
             .id = log.group,
             .state_machine = state_machine,
             .tombstone_written = log.removed},
      truncator_(&state_, &outgoing_, log.retained.StartOr(log.start.index)),
      log_end_at_start_(log.start.index + log.entries.size()) {
  state_.log_size.Begin(log.retained.StartOr(log.start.index));
  state_.log_size.AddEvenly(log.start.index, log.retained.bytes);
  for (const EntryPtr& entry : log.entries) state_.log_size.Add(entry->index, entry->Bytes());
}

absl::StatusOr<std::unique_ptr<Replica>> Replica::Start(HostContext* host, GroupLog log,
                                                        StateMachine* state_machine) {
  if (state_machine->replica() != log.replica) {
    absl::Status wiped = state_machine->Wipe(log.replica);
    if (!wiped.ok()) return wiped;
  }
  absl::Status recovered = log.removed ? absl::OkStatus() : state_machine->Recover(log);
  if (!recovered.ok()) return recovered;
  SnapshotMeta applied = state_machine->applied();
  // A state in which no change of members was ever applied names none: the log's beginning does.
  if (applied.configuration.voters.empty()) applied.configuration = log.start.configuration;
  bool behind = applied.index < log.start.index;
  bool damaged = std::any_of(log.entries.begin(), log.entries.end(), IsDamaged);
  bool diverged = !behind && !Agree(log, applied);
  if (diverged || (!behind && damaged)) {
    host->owner.WriteLog(diverged ? BeginBehindState(log, applied)
                                  : ForgetWhatIsApplied(log, applied));
    log.retained = {};
  }
  std::unique_ptr<Replica> replica(new Replica(host, log, state_machine));
  if (damaged)
    host->counters.entries_damaged +=
        static_cast<uint64_t>(std::count_if(log.entries.begin(), log.entries.end(), IsDamaged));
  InitialState initial;
  initial.hard_state = log.hard_state;
  initial.start = log.start;
  initial.entries = std::move(log.entries);
  initial.suspects = std::move(log.suspects);
  initial.retained = std::move(log.retained);
  initial.applied = applied.index;
  initial.restarted = log.hard_state.term > Term();
  replica->state_.core =
      std::make_unique<Core>(log.replica, host->options.core, std::move(initial),
                             &replica->catch_up_, host->loop->Now(), host->loop->random().Next());
  const Core& core = replica->core();
  absl::Status alone = CheckNotAlone(core, applied);
  if (!alone.ok()) return alone;
  state_machine->OnStart(core.ConfigurationAt(std::max(applied.index, core.log().start())));
  if (!log.removed) replica->state_.Schedule();
  return replica;
}

}  // namespace kvd::raft
