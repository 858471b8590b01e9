// Merges the output of a store's hosts on the transport's loop: one batch of messages for each
// peer, and one log write. Thread-safe. The order of each host's calls is kept.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "proto/foundation/runtime/mutex.h"
#include "raft/log/log_store.h"
#include "raft/transport/transport.h"

namespace kvd::raft {

class OutputRelay : public Transport, public LogStore {
 public:
  // All three outlive it.
  OutputRelay(Loop* loop, Transport* transport, LogStore* log_store)
      : loop_(loop), transport_(transport), log_store_(log_store) {}

  void Send(StoreId to, std::vector<GroupMessage> messages) override;
  void SendChunk(StoreId to, SnapshotChunk chunk) override;
  void SendAck(StoreId to, SnapshotAck ack) override;

  absl::StatusOr<std::vector<GroupLog>> Load() override { return log_store_->Load(); }
  void Write(Loop* loop, std::vector<LogWrite> writes, Task done) override;
  std::vector<EntryPtr> Read(GroupId group, Index from, Index end,
                             size_t bytes_max) const override {
    return log_store_->Read(group, from, end, bytes_max);
  }

 private:
  struct Queued {
    std::map<StoreId, std::vector<GroupMessage>> messages;
    std::vector<LogWrite> writes;
    std::vector<std::pair<Loop*, Task>> completions;
  };

  void Flush();

  Loop* const loop_;
  Transport* const transport_;
  LogStore* const log_store_;
  Mutex mutex_;
  Queued queued_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kvd::raft
