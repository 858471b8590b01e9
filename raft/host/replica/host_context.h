// The state and the services that all replicas of one host share. Lives on the host's loop.
#pragma once

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "proto/foundation/runtime/lifetime.h"
#include "raft/host/replica/host_types.h"
#include "raft/host/replica/store_status.h"

namespace kvd::raft {

// The operations that involve more than one replica. Host implements them.
class ReplicaOwner {
 public:
  virtual ~ReplicaOwner() = default;
  virtual void RunTurn() = 0;
  // Writes to the log store outside of a turn.
  virtual void WriteLog(LogWrite write) = 0;
  // Replaces a replica's state by a snapshot whose last chunk is staged.
  virtual void InstallSnapshot(StoreId from, const SnapshotChunk& last,
                               std::unique_ptr<SnapshotStage> stage) = 0;
  // The disk space that one replica may use for retained entries.
  virtual uint64_t RetentionShare() const = 0;
  virtual uint64_t UnappliedBytes() const = 0;
};

struct HostContext {
  void NoteTakenIn(uint64_t bytes) {
    turn_bytes += bytes;
    if (events.on_taken_in) events.on_taken_in(bytes);
  }
  void RequestTurn() {
    if (std::exchange(turn_scheduled, true)) return;
    loop->Post(lifetime.Bind([this] { owner.RunTurn(); }));
  }
  void FlushMessages() {
    for (auto& [store, messages] : outgoing) {
      if (messages.empty()) continue;
      transport->Send(store, std::move(messages));
      messages.clear();
    }
  }

  ReplicaOwner& owner;
  const HostEvents& events;
  Loop* const loop;
  LogStore* const log_store;
  Transport* const transport;
  const HostOptions options;

  StoreStatus stores{loop, options.store};
  HostCounters counters;
  std::map<StoreId, std::vector<GroupMessage>> outgoing;
  std::vector<GroupId> dirty;  // the groups of the next turn
  bool turn_scheduled = false;
  uint64_t turn_bytes = 0;       // taken in since the last turn
  size_t proposals_waiting = 0;  // of all groups
  // Completions that arrive after the host is gone find this expired.
  Lifetime lifetime;
};

}  // namespace kvd::raft
