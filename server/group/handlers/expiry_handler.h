// Keys with a time to live: the expiry clock, and the entries that delete them. Keys of cluster
// version 1 expire by timestamps instead, so this handler also executes kClockAdvance.
#pragma once

#include <optional>
#include <set>

#include "server/group/handlers/overdue_span.h"
#include "server/group/handlers/record_deletions.h"
#include "server/group/replica/replica_state.h"
#include "server/group/state/expiring_clock.h"

namespace kvd::shard {

class ExpiryHandler final : public CommandHandler {
 public:
  ExpiryHandler(ReplicaState* replica, CommandSink* log) : replica_(*replica), log_(log) {}

  absl::StatusOr<CommandResult> Execute(const Command& command, const EntryContext& entry) override;
  bool Reads(const Command& command) const override {
    return command.kind == CommandKind::kExpire || !replica_.no_expiries;
  }
  void OnRoleChange() override;
  // Proposes the deletion of expired keys. While keys have a TTL, it also keeps the log's record of
  // the replicas' clocks up to date.
  void Tick() override;
  // Advances the clock of an idle group when a version expires by timestamps.
  std::optional<Command> NextTask(Timestamp now) override;
  bool IsIdle() override;

  // Sets the expiry clock's time in a command that needs it. Returns false if the leader does not
  // know that time yet.
  bool Stamp(Command* command);
  // The expiry clock's time, if this replica knows it. It need not lead.
  std::optional<uint64_t> ExpiringMillis() const;
  // Whether a read of the present must wait, because the expiry of the key's version may be more
  // than a second overdue. Always false below cluster version 15.
  bool MustAwait(const std::string& key, const storage::Version& version);
  // Likewise for any key of the range. Requires: this replica leads.
  bool MustAwait(const KeyRange& range);
  // Has the keys deleted that reads wait for. The event on_shards_changed follows each entry.
  void Hurry();
  // How often, since this replica started, the expiry clock was resumed from wall clocks because no
  // reachable replica had been running without interruption.
  uint64_t resumed_by_wall() const { return resumed_by_wall_; }

 private:
  absl::StatusOr<CommandResult> ExecuteExpire(const Command& command, Timestamp timestamp,
                                              storage::WriteBatch& batch);
  void ExecuteClock(Timestamp timestamp, storage::WriteBatch& batch);
  bool NeedsExpiringClock(const Command& command) const;
  // The time that measures a period in which no replica runs.
  uint64_t ReferenceMillis() const;
  ClockReadings ReadClocks();
  // Returns whether the leader knows the expiry clock's time, which it then has proposed too.
  bool ResumeExpiringClock();
  void ProposeExpire();
  void DeleteRecords(const std::vector<DueRecord>& records);
  const std::optional<uint64_t>& NextDue();
  Timestamp NextExpiry();
  Timestamp FirstExpiry();

  ReplicaState& replica_;
  CommandSink* const log_;
  // Of a leader.
  ExpiringClock expiring_;
  PeerClocks peer_clocks_;
  Timestamp round_;  // of the last versions with a TTL that a standby has received
  bool expire_proposed_ = false;
  RecordDeletions deletions_;
  bool reads_wait_ = false;
  std::set<std::string> awaited_keys_;
  OverdueSpan overdue_;
  MonotonicTime led_since_ = kLongAgo;
  uint64_t resumed_by_wall_ = 0;
  // The next expiry on the expiry clock, and the applied index at which it was read; 0: not yet.
  std::optional<uint64_t> next_due_;
  Index next_due_at_;
  LookUp due_look_up_;
  // The same for versions that expire by timestamps.
  Timestamp next_expiry_;
  Index next_expiry_at_;
  LookUp expiry_look_up_;
};

}  // namespace kvd::shard
