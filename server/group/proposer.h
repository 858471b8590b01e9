// The leader's side of a command: checks it, assigns its timestamp and proposes it.
#pragma once

#include <memory>
#include <vector>

#include "server/group/entry_batcher.h"
#include "server/group/handlers/handlers.h"
#include "server/group/prechecker.h"
#include "server/group/range_reader.h"
#include "server/group/replica/timestamps.h"

namespace kvd::shard {

class Proposer final : public CommandSink {
 public:
  // `on_awaiting_clock` is called when a command is queued until the expiry clock is known: call
  // ProposeQueued periodically then.
  Proposer(ReplicaState* replica, Timestamps* timestamps, Handlers* handlers,
           std::function<void()> on_awaiting_clock)
      : replica_(*replica),
        timestamps_(timestamps),
        handlers_(handlers),
        on_awaiting_clock_(std::move(on_awaiting_clock)),
        ranges_(replica, this),
        prechecker_(replica) {}

  void Submit(Command command, CommandCallback callback) override;
  void Propose(Command&& command, CommandCallback callback) override;

  // Proposes the commands that were queued while the leader got ready.
  void ProposeQueued();
  // Proposes the resolve steps of transactions that wait to share a sync with the next entry.
  void HurryResolves();
  // Rejects all queued commands.
  void OnRoleChange();
  void EnableBatching() { batches_ = true; }
  void Detach() { resolves_timer_.reset(); }

  bool has_queued() const { return !waiting_.empty(); }
  bool awaits_clock() const { return awaits_clock_; }

 private:
  struct Waiting {
    Command command;
    CommandCallback callback;
  };

  void Append(Command&& command, CommandCallback callback);
  void Enqueue(Command&& command, CommandCallback callback);
  void SubmitResolve(Command&& command, CommandCallback callback);
  // Refuses writes unless the cluster is a primary. A fence is tracked through its callback.
  absl::Status CheckRole(const Command& command, CommandCallback* callback);
  // Applies the quotas of prefixes and the rules of the group's etcd keyspace.
  absl::Status CheckQuotas(const Command& command) const;
  absl::Status CheckDisk(const Command& command, size_t bytes) const;

  const ReplicaState& replica_;
  Timestamps* const timestamps_;
  Handlers* const handlers_;  // constructed after the proposer
  const std::function<void()> on_awaiting_clock_;
  RangeReader ranges_;
  Prechecker prechecker_;
  Timestamp last_assigned_;
  std::weak_ptr<bool> fence_;  // expired unless a read-only role is proposed and not yet applied
  bool batches_ = false;
  EntryBatcher batcher_;
  std::vector<Waiting> waiting_;
  size_t waiting_bytes_ = 0;
  bool awaits_clock_ = false;
  std::vector<Waiting> resolves_;
  std::unique_ptr<Timer> resolves_timer_;
};

}  // namespace kvd::shard
