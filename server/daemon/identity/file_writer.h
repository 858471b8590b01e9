// Writes the small files of the data directory for a running store, on a thread of its own, so that
// the loop does not wait for their syncs. Lives on the store's loop.
#pragma once

#include <deque>
#include <functional>

#include "proto/foundation/runtime/loop.h"
#include "proto/foundation/runtime/thread_worker.h"
#include "server/daemon/identity/store_files.h"

namespace kvd::server {

class FileWriter {
 public:
  // It is called on the loop, once the file is durable or the write has failed. A failure has been
  // logged.
  using Done = std::function<void(bool written)>;

  // Both outlive it.
  FileWriter(Loop* loop, StoreFiles* files) : loop_(loop), files_(files) {}

  // Changes the file KVD. Changes apply in order, and StoreFiles::identity shows each one when it
  // is durable.
  void ChangeIdentity(std::function<void(StoreIdentity&)> change, Done done = nullptr);
  bool changes_identity() const { return !changes_.empty(); }
  // Writes the file PEERS, unless it is current or is being written.
  void SavePeers(const Peers& peers);
  // Calls `write` on the writer's thread.
  void Write(std::function<absl::Status()> write, Done done);

  // Waits for the write in progress, and discards all later ones.
  void Stop() { worker_.Stop(); }

 private:
  struct Change {
    std::function<void(StoreIdentity&)> apply;
    Done done;
  };

  void WriteFirstChange();

  Loop* const loop_;
  StoreFiles* const files_;
  std::deque<Change> changes_;  // the first one is being written
  bool saving_peers_ = false;
  ThreadWorker worker_;
};

}  // namespace kvd::server
