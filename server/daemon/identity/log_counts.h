// The file COUNTS: how many syncs of their Raft logs other stores have told of. By it a store that
// restarts knows an old copy of another one (raft/transport/store_copies.h). Lives on the loop.
#pragma once

#include <map>
#include <string>

#include "raft/transport/store_copies.h"
#include "server/daemon/identity/file_writer.h"

namespace kvd::server {

class LogCounts {
 public:
  // Tells `copies` what the file in `directory` has. `writer` and `copies` outlive it.
  LogCounts(FileWriter* writer, std::string directory, raft::StoreCopies* copies);

  // Writes what has changed since, away from the loop. Once a second.
  void Keep();

 private:
  FileWriter* const writer_;
  const std::string directory_;
  raft::StoreCopies* const copies_;
  std::map<StoreId, raft::StoreCopies::LastHeard> kept_;  // as they are in the file
  bool writing_ = false;
};

}  // namespace kvd::server
