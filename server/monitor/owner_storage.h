// Estimates the disk space that each owner's keys take on this store, from the engine's indexes. A
// user's keys are those that it may write. Lives on the store's loop.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "kvd/v1/monitor.pb.h"
#include "proto/foundation/runtime/lifetime.h"
#include "server/cluster/records/rules_copy.h"
#include "server/cluster/replicas/groups.h"

namespace kvd::monitor {

class OwnerStorage {
 public:
  using Key = std::pair<v1::ClientOwner::Kind, std::string>;
  using Bytes = std::map<Key, uint64_t>;

  // All outlive it. `rules` is null without TLS.
  OwnerStorage(Loop* loop, const node::Groups* groups, const node::RulesCopy* rules)
      : loop_(loop), groups_(groups), rules_(rules) {}

  // Measures now and every few seconds.
  void Start();
  void Stop() {
    timer_.reset();
    lifetime_.End();
  }
  const Bytes& bytes() const { return bytes_; }

 private:
  std::vector<std::pair<Key, KeyRange>> OwnedRanges() const;

  Loop* const loop_;
  const node::Groups* const groups_;
  const node::RulesCopy* const rules_;
  Bytes bytes_;
  std::unique_ptr<Timer> timer_;
  Lifetime lifetime_;
};

}  // namespace kvd::monitor
