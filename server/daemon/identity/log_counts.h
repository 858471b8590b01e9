// The file COUNTS: how many syncs of their Raft logs other stores have told of. By it a store that
// restarts knows an old copy of another one (raft/transport/store_copies.h). Lives on the loop.
#pragma once

#include <map>
#include <string>

#include "proto/foundation/runtime/loop.h"
#include "proto/foundation/runtime/thread_worker.h"
#include "raft/transport/store_copies.h"

namespace kvd::server {

class LogCounts {
 public:
  // Tells `copies` what the file in `directory` has. `loop` and `copies` outlive it.
  LogCounts(Loop* loop, std::string directory, raft::StoreCopies* copies);

  // Writes what has changed since, away from the loop. Once a second.
  void Keep();
  // Waits for a write under way. Off the loop, which has ended.
  void StopWorker() { worker_.Stop(); }

 private:
  Loop* const loop_;
  const std::string directory_;
  raft::StoreCopies* const copies_;
  std::map<StoreId, raft::StoreCopies::LastHeard> kept_;  // as they are in the file
  bool writing_ = false;
  ThreadWorker worker_;  // of its own: verifications, on the store's other one, take minutes
};

}  // namespace kvd::server
