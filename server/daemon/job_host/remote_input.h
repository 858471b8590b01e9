// Fetches pages of a job's input from the replicas on other stores. Lives on the store's loop.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "server/daemon/job_host/ask.h"
#include "server/daemon/job_host/input_page.h"
#include "server/node/node.h"

namespace kvd::jobs {

class RemoteInput : public std::enable_shared_from_this<RemoteInput> {
 public:
  // Both outlive it.
  RemoteInput(Loop* loop, node::Node* node, StoreId self) : loop_(loop), node_(node), self_(self) {}

  // Answers with the first page of the range, or with a page without `end` if no replica serves it.
  // The first replica is chosen at random, to spread the load.
  void Fetch(const KeyRange& range, Timestamp at, Answer<InputPage> answer);

 private:
  std::vector<StoreId> Candidates(const std::string& key);
  // Tries the stores from the last to the first.
  void Try(std::vector<StoreId> stores, const node::wire::StoreRequest& request,
           Answer<InputPage> answer);

  Loop* const loop_;
  node::Node* const node_;
  const StoreId self_;
  // Stores whose request failed: they may be down, or of a release without this request.
  std::map<StoreId, MonotonicTime> avoided_until_;
};

}  // namespace kvd::jobs
