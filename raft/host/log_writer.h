// Submits the log writes of a host. When a write is durable, it sends the messages that have waited
// for it and notifies the replicas.
#pragma once

#include <deque>
#include <utility>
#include <vector>

#include "raft/host/replica/host_context.h"
#include "raft/host/replica_table.h"

namespace kvd::raft {

// The work that waits for one write to become durable.
struct InFlightWrite {
  struct Part {
    GroupId group;
    Index index;
    Term term;
  };
  std::vector<Part> parts;
  std::vector<std::pair<GroupId, Term>> terms;
  std::vector<std::pair<GroupId, Message>> after;
  std::vector<Task> then;
  MonotonicTime submitted_at = kLongAgo;
};

class LogWriter {
 public:
  LogWriter(HostContext* host, const ReplicaTable* replicas) : host_(*host), replicas_(*replicas) {}

  // Writes the output of a turn, which may be empty.
  void Submit(std::vector<LogWrite> writes, InFlightWrite flight);
  // Writes outside of a turn. Calls `then`, if given, once the write is durable.
  void Write(LogWrite write, Task then = nullptr);
  // The age of the oldest write that is not yet durable; zero if there is none.
  Duration SyncWait() const;

 private:
  void OnWritten();
  void SendMessages(InFlightWrite& flight);

  HostContext& host_;
  const ReplicaTable& replicas_;
  std::deque<InFlightWrite> writes_in_flight_;
};

}  // namespace kvd::raft
