// Runs the groups of a store on one loop: feeds their cores with time, messages and completions,
// and carries out what they ask for. All groups' log entries of a turn go to disk in one write;
// messages to one store travel in one batch; followers are sent to while the own write runs.
//
// Lives on its loop; nothing here is thread-safe.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "raft/host/snapshot_installer.h"

namespace kvd::raft {

class HostGathering;
class StoreGathering;

class Host : public TransportHandler, public HostEvents, private ReplicaOwner {
 public:
  using AloneRequest = raft::AloneRequest;

  // Everything given outlives the host.
  Host(Loop* loop, LogStore* log_store, Transport* transport, StoreGathering* gathering,
       const HostOptions& options);
  ~Host() override;

  // Makes a new replica known to the log store; `done` once that is durable. `configuration` is
  // empty for a replica that joins an existing group.
  void CreateGroup(GroupId group, ReplicaId replica, const Configuration& configuration, Task done);

  // Starts a replica from its log and state. If the state is behind the log's start, the replica
  // asks the leader for a snapshot; DATA_LOSS if there is nobody to ask.
  absl::Status StartGroup(GroupLog log, StateMachine* state_machine);

  // This store has no replica of the group from now on: what waits is answered, its state machine
  // is not used again. `done` once its log is gone durably, and a tombstone in its place:
  // `replica`, which may never have been here, can't come back. Not from within a callback of the
  // host's.
  void RemoveGroup(GroupId group, ReplicaId replica, Task done);
  // The same, but the log stays as it is. Completions of log writes find a replica by its group, so
  // this host may start the group again only after a later CreateGroup is done: log writes complete
  // in order, and none of the stopped replica's is in flight then.
  void StopGroup(GroupId group);

  // Proposes a command. OK: `*proposal` was taken, and is finished later; else the caller keeps it.
  absl::Status Propose(GroupId group, std::string command, std::unique_ptr<Proposal>* proposal,
                       Batching batching = Batching::kAlone);
  // The size of the entry that a command can join now; 0 if there is none.
  size_t OpenEntryBytes(GroupId group) const;

  // Calls `read`, perhaps at once, when the state machine reflects every write acknowledged before
  // now; it reads, then asks Confirm before it answers.
  void Read(GroupId group, ReadMode mode, ReadCallback read);
  // The same on a follower. `read` gets NotLeader if the read should go to the leader instead.
  void FollowerRead(GroupId group, ReadCallback read);
  // As Read, if no waiting is needed.
  std::optional<ReadTicket> TryRead(GroupId group, ReadMode mode);
  // As FollowerRead, if the follower holds a read lease.
  std::optional<ReadTicket> TryFollowerRead(GroupId group) const;
  // The group's state machine can apply the entries that it has left.
  void ResumeApplying(GroupId group);
  // Whether what was just read may be answered. If not: read again with kReadIndex.
  bool Confirm(GroupId group, const ReadTicket& ticket) const;

  // `done` once committed (a joint change: once left again), or with the reason why not.
  void ChangeMembership(GroupId group, const MembershipChange& change,
                        std::function<void(absl::Status)> done);
  absl::Status TransferLeadership(GroupId group, ReplicaId target);
  // To the voter that has the most, was heard of lately and can lead. False if there is none such,
  // or if this replica does not lead; asked again until it does not.
  bool HandOver(GroupId group);
  // Starts an election at once; for the only voter of a group.
  void Campaign(GroupId group);
  // See Core. Also applies to groups that start later.
  void EnableShortLeases();

  // Brings a group back from the replica here, of which the log must end as the request says:
  // Core::StandAlone. The request's commands are its next entries, durable with it or not at all.
  // `done` once all of it is committed and applied, or with the reason why not.
  void StandAlone(GroupId group, const AloneRequest& request,
                  std::function<void(absl::Status)> done);
  // OK if that is possible now; else why not, NOT_FOUND or FAILED_PRECONDITION.
  absl::Status MayStandAlone(GroupId group) const;

  bool Has(GroupId group) const { return replicas_.all.contains(group); }
  // Requires: Has(group).
  const Core& core(GroupId group) const;
  std::vector<GroupId> groups() const;
  // The store whose replica leads, 0 if unknown.
  StoreId LeaderStore(GroupId group) const;

  // The room on this store's disk from now on. Short of it, less log is kept, and no snapshot is
  // taken in; at kCritical no commands are: the replica lags until there is room.
  void SetDisk(DiskState state);
  // What a store told last; its own too.
  DiskState DiskOf(StoreId store) const { return context_.stores.DiskOf(store); }
  // Whether a quorum of the group can be formed of stores that are not short of room. While one is,
  // those that were not heard of for a second do not count. Requires: it leads.
  bool HasRoom(GroupId group) const;
  // A voter on such a store that holds all that is committed; 0 if none does. Requires: it leads.
  ReplicaId CaughtUpVoterWithRoom(GroupId group) const;
  // Of commands that were taken in here and are not in the state yet.
  uint64_t UnappliedBytes() const override;

  void SetPressure(const DiskPressure& pressure) { context_.stores.set_pressure(pressure); }
  const DiskPressure& pressure() const { return context_.stores.pressure(); }
  void AddCopyDemand(CopyDemand* demand) const;
  // Sets the bytes per second of each snapshot in progress, by its kind.
  void PaceSnapshots(uint64_t repair, uint64_t balance);
  // Of a leader: the store of a voter that cannot keep up even with the lowest write rate, or 0.
  StoreId Straggler(GroupId group) const;
  // The snapshots that this host sends, and the log replays of its leaders' followers.
  std::vector<CopyProgress> Copies() const;
  // Whether this replica is a voter with an intact state that was current within the last seconds.
  bool IsCaughtUp(GroupId group) const;
  // Of a leader: whether a voter was unresponsive or far behind within the last seconds.
  bool IsDegraded(GroupId group) const;
  // The bytes per second to which the leader slows writes; 0: unlimited.
  uint64_t WriteLimitOf(GroupId group) const;
  // The size of the entries that are retained for other members.
  uint64_t RetainedBytes(GroupId group) const;

  // This store's state is known to be damaged: while it leads it lets nobody give up another one.
  void NoteStateDamaged() { context_.stores.NoteStateDamaged(); }
  // Asks for leave to give up this replica's state, from now on with every answer to the leader.
  // Whether the leader has given it: then a majority has its state without this replica, or
  // everybody else has.
  bool AskLeave(GroupId group);
  // Asks no longer, and has no leave; another replica may get it.
  void TakeBackAsking(GroupId group);
  // Whether a peer has a state that is not known to be damaged, as far as can be told. Requires: it
  // leads.
  bool MayHaveState(GroupId group, ReplicaId peer) const;
  // Lower median of the voters' wall clocks, milliseconds since the Unix epoch.
  uint64_t MedianWallMillis(GroupId group) const;
  // Whether an entry was in the log when this host started, so that it is perhaps not applied for
  // the first time.
  bool MayBeReplayed(GroupId group, Index index) const;
  // How long heartbeats of groups that are led here take to the stores of their other replicas and
  // back; the quickest of each.
  std::map<StoreId, Duration> RoundTrips() const;
  // Replaces RoundOptions::interval of the current groups.
  void SetRoundInterval(Duration interval);
  // Proposals that wait to be applied.
  size_t pending_proposals(GroupId group) const;
  // The age of the oldest log write that is not yet durable; zero if there is none.
  Duration SyncWait() const { return writer_.SyncWait(); }
  const HostCounters& counters() const { return context_.counters; }

  void OnMessages(std::vector<GroupMessage> messages) override;
  void OnChunk(StoreId from, SnapshotChunk chunk) override;
  void OnAck(SnapshotAck ack) override;
  void OnUnreachable(StoreId store) override;

 private:
  // ReplicaOwner
  void RunTurn() override;
  void WriteLog(LogWrite write) override { writer_.Write(std::move(write)); }
  void InstallSnapshot(StoreId from, const SnapshotChunk& last,
                       std::unique_ptr<SnapshotStage> stage) override {
    installer_.Install(from, last, std::move(stage));
  }
  uint64_t RetentionShare() const override;

  // Replaces a group's log. Calls `done` once that is durable and no installation writes its state.
  void ResetLog(GroupId group, ReplicaId replica, SnapshotMeta start, bool removed, Task done);
  void Tick();
  void AwaitTick();

  Loop* const loop_;
  HostContext context_;
  ReplicaTable replicas_;
  LogWriter writer_;
  SnapshotInstaller installer_;
  const std::unique_ptr<HostGathering> gathering_;
  bool short_leases_ = false;
  std::unique_ptr<Timer> tick_timer_;
  bool ticks_calmly_ = false;  // all groups are calm
  MonotonicTime next_truncate_;
};

}  // namespace kvd::raft
