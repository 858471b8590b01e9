// Ends the process of a store that should not run as it does: it was removed from its cluster, its
// data directory is an old copy, another process runs on a copy of it, or it began a new cluster at
// an address that another one counts as its own. Lives on the loop.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "proto/foundation/runtime/loop.h"
#include "raft/log/rocks/rocks_log_store.h"
#include "raft/transport/grpc/grpc_transport.h"
#include "server/daemon/identity/file_writer.h"
#include "server/node/node.h"

namespace kvd::server {

class IdentityWatch {
 public:
  struct Environment {
    Loop* loop;
    StoreFiles* files;
    FileWriter* writer;
    const raft::RocksLogStore* log;
    node::Node* node;
    raft::GrpcTransport* transport;
    std::function<void()> start_anew;  // as in ServerOptions
  };
  // All given outlive it. Before the node starts.
  explicit IdentityWatch(Environment environment);
  // The store is stopping: the process is ended no more.
  void Stop() { stopped_ = true; }

 private:
  void EndRemoved() const;
  void GiveUpOldCopy(uint64_t log_count) const;
  void EndSecondCopy() const;
  void MeetStranger(const std::string& why);

  const Environment environment_;
  bool stopped_ = false;
  std::map<std::string, MonotonicTime> strangers_;  // when each was logged last
};

}  // namespace kvd::server
