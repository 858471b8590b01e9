// Deletes the versions that a change of the cluster's role has hidden. Local to the replica: no
// read changes its result. Lives on the group's loop.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "server/group/replica/replica_state.h"

namespace kvd::shard {

class HiddenPurge {
 public:
  explicit HiddenPurge(ReplicaState* replica) : replica_(*replica) {}

  // Takes the next step, if there is one, and continues by itself while there are more.
  void Run();

 private:
  struct Page {
    absl::Status status;
    std::vector<std::string> keys;  // of the engine
    std::string next;               // empty: this is the last page
  };

  bool CanWrite() const;
  static Page FindPage(const storage::View& view, GroupId group, const TimeInterval& hidden,
                       const std::string& from);
  void Delete(const Page& page);

  ReplicaState& replica_;
  bool scanning_ = false;
  // The position is valid for this interval and this generation of the engine.
  TimeInterval interval_;
  uint64_t generation_ = 0;
  std::string next_;
};

}  // namespace kvd::shard
