// Reads the files of a job's output from their stores, page by page. Lives on the store's loop.
#pragma once

#include <deque>
#include <functional>
#include <vector>

#include "mapreduce/coordinator/port.h"
#include "proto/foundation/runtime/lifetime.h"
#include "server/cluster/routing/group_caller.h"
#include "server/controller/output/output_merger.h"

namespace kvd::node {

// Destroying it stops all callbacks; a callback may do so.
class PageFetcher {
 public:
  // NOT_FOUND, DATA_LOSS: the file is gone or corrupt.
  using OnPage = std::function<void(uint32_t file, absl::StatusOr<OutputMerger::Page>)>;

  // Fetches the first page of each file. Never calls back before it returns. `budget_bytes` is
  // divided among the files that are being merged, each of which holds up to two pages.
  PageFetcher(Loop* loop, GroupCaller* caller, const std::vector<jobs::Port::Winner>& files,
              std::string prefix, size_t budget_bytes, OnPage on_page);

  // Fetches the file's next page, unless it has none or that page has been requested. A page that
  // is not `urgent` can be empty, if its first row is large.
  void Fetch(uint32_t file, bool urgent);

 private:
  struct File {
    jobs::Port::Winner source;
    uint64_t rows = 0;  // received so far
    std::string last_key;
    bool requested = true;
    bool active = false;  // a page after the first one has been requested
    bool done = false;
  };

  void SendQueued();
  void Send(uint32_t index, bool urgent);
  void OnResponse(uint32_t index, const absl::StatusOr<wire::StoreResponse>& response);

  Loop* const loop_;
  GroupCaller* const caller_;
  const std::string prefix_;
  const size_t budget_bytes_;
  const OnPage on_page_;
  std::vector<File> files_;
  std::deque<uint32_t> queued_;
  size_t in_flight_ = 0;
  size_t active_ = 0;  // files that are active and not done
  Lifetime lifetime_;
};

}  // namespace kvd::node
