// What a store keeps on its disk while it runs: the Raft log and the state, each a database of its
// own, and the room that their compactions may take.
#pragma once

#include <memory>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "proto/foundation/runtime/disk_reader_threads.h"
#include "raft/log/rocks/rocks_log_store.h"
#include "server/daemon/config/server_options.h"
#include "server/daemon/disk/data_disk.h"
#include "server/daemon/identity/store_files.h"
#include "server/storage/engine/disk_guard.h"
#include "server/storage/rocks/rocks_engine.h"

namespace kvd::server {

class Databases {
 public:
  // Both outlive it.
  Databases(const ServerOptions& options, StoreFiles* files);

  // Gives the reserve back if the disk is nearly full: opening the databases needs what it holds.
  // Before anything is written. FAILED_PRECONDITION if the disk is too small for a new store.
  absl::Status PrepareDisk();
  // Requires: the store has settled (StoreFiles). If its log is lost, it settles anew, and begins
  // an empty one.
  absl::Status OpenLog();
  // The groups that the log says are here; of the first store of a new cluster the one that it is
  // about to begin. Before TakeLogs.
  std::vector<GroupId> GroupsHere() const;
  // DATA_LOSS if the state is damaged.
  absl::Status OpenEngine();
  // Nothing may use the engine any more.
  void CloseEngine() { engine_.reset(); }
  // The logs of the groups here, to start them from, once. An empty log becomes this store's.
  absl::StatusOr<std::vector<raft::GroupLog>> TakeLogs();

  DataDisk* disk() { return &disk_; }
  const storage::DiskMarks& marks() const { return marks_; }
  // The size of the log's write buffer during a fast load: see LogBuffer.
  uint64_t LargeLogBufferBytes(bool large_state) const;
  // See raft::WriteLimit::ForCompactions.
  double CompactionDebt() const;
  // Null before they are opened.
  raft::RocksLogStore* log() const { return log_.get(); }
  storage::RocksEngine* engine() const { return engine_.get(); }
  // Reads table files for loops.
  DiskReaderThreads* reader() { return &reader_; }

  // Flushes, so that the next start replays nothing, and closes. Nothing may use them any more.
  void Close();

 private:
  // The store is the first of a cluster, whose group has no log yet.
  bool IsFounding() const;

  const ServerOptions& options_;
  StoreFiles* const files_;
  storage::CompactionRoom compactions_;
  DataDisk disk_;
  storage::DiskMarks marks_;
  std::unique_ptr<raft::RocksLogStore> log_;
  std::unique_ptr<storage::RocksEngine> engine_;
  DiskReaderThreads reader_;
};

}  // namespace kvd::server
