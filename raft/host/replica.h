// One group's replica on a host. It feeds the core with messages and time, follows its role, and
// passes its output to the parts in replica/. Private to the host; lives on its loop.
#pragma once

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "raft/host/log_writer.h"
#include "raft/host/replica/applier.h"
#include "raft/host/replica/catch_up.h"
#include "raft/host/replica/discard_permits.h"
#include "raft/host/replica/incoming_snapshot.h"
#include "raft/host/replica/membership.h"
#include "raft/host/replica/truncator.h"

namespace kvd::raft {

class Replica {
 public:
  // See Host::StartGroup. Defined in replica_start.cc.
  static absl::StatusOr<std::unique_ptr<Replica>> Start(HostContext* host, GroupLog log,
                                                        StateMachine* state_machine);
  // Fails everything that waits. Call before the replica is destroyed while its host continues.
  void Stop();

  // Queues the core's messages, and adds its log write to those of the turn. Returns false if the
  // replica skips this turn.
  bool BeginTurn(std::vector<LogWrite>& writes, InFlightWrite& flight);
  // Reports a new role, applies committed entries, and finishes the requests that waited for them.
  void FinishTurn();
  // `elapsed`: the time since the last tick at which `truncate` was true.
  void Tick(MonotonicTime now, bool truncate, Duration elapsed);
  void OnMessage(const Message& m);
  // Adds the host's fields to a message, and queues it for its store unless it must be withheld.
  void Queue(Message message);
  void OnPersisted(Index index, Term term);

  // The replica takes part in nothing from Suspend to Resume, while a snapshot is installed.
  void Suspend();
  // The group takes part again, with the log that it had.
  void Resume();
  void ResumeWithEmptyLog();

  // See Host.
  absl::Status TransferLeadership(ReplicaId target);
  bool HandOver();
  bool MayBeReplayed(Index index) const { return index <= log_end_at_start_; }

  ReplicaState& state() { return state_; }
  Core& core() { return *state_.core; }
  CatchUp& catch_up() { return catch_up_; }
  DiscardPermits& permits() { return permits_; }
  Applier& applier() { return applier_; }
  PendingReads& reads() { return reads_; }
  OutgoingSnapshots& outgoing() { return outgoing_; }
  IncomingSnapshot& incoming() { return incoming_; }
  Membership& membership() { return membership_; }

 private:
  Replica(HostContext* host, const GroupLog& log, StateMachine* state_machine);

  // Whether committed entries wait for the next turn. It is never true twice in a row.
  bool PostponesApplying();
  LogWrite Collect(Output& output, InFlightWrite& flight);
  void AwaitPacing();
  // Whether the state machine was not told yet.
  bool RoleChanged() const;
  void OnRoleChange();
  void AnnounceLeader();
  void ReportDamage();
  void HandOverIfDiskIsPaused(MonotonicTime now);

  HostContext& host_;
  ReplicaState state_;
  CatchUp catch_up_{&state_, &outgoing_};
  Truncator truncator_;
  DiscardPermits permits_{&state_};
  Applier applier_{&state_, &reads_};
  std::unique_ptr<Timer> pacing_timer_;
  PendingReads reads_{&state_};
  OutgoingSnapshots outgoing_{&state_};
  IncomingSnapshot incoming_{&state_};
  Membership membership_{&state_};

  // Where replicas that wrote to this one live.
  std::map<ReplicaId, StoreId> correspondents_;
  bool postponed_ = false;
  bool led_ = false;
  Term led_term_;
  ReplicaId announced_leader_;  // by StateMachine::OnLeaderKnown; 0 while the leadership changes
  const Index log_end_at_start_;
  bool damage_reported_ = false;
  // The last tick at which the local disk advanced or had all committed entries, and its index.
  MonotonicTime disk_advanced_at_ = kLongAgo;
  Index stable_index_;
  // Log entries that became durable during an installation, which the core does not know of yet.
  std::vector<std::pair<Index, Term>> persisted_;
};

}  // namespace kvd::raft
