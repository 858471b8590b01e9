// Serves a request that reads stored records of the controller, without waiting for the disk.
#pragma once

#include <functional>
#include <memory>

#include "proto/foundation/runtime/disk_reader.h"
#include "server/cluster/routing/store_caller.h"

namespace kvd::node {

struct RecordRead {
  LoopDisk disk;
  // Makes the response, and changes nothing. It is called until it finds all data in memory.
  std::function<absl::StatusOr<wire::StoreResponse>()> read;
  // Whether `read` may be called again after a fetch.
  std::function<bool()> may_continue;
  std::shared_ptr<Pieces> pieces = nullptr;
};

// All functions are called on the caller's loop.
void RespondFromRecords(RecordRead read, const StoreDone& done);

}  // namespace kvd::node
