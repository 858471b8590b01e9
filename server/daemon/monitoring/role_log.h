// Logs each change of the cluster's role, and the beginning and the end of the problems of its
// replication. Lives on the store's loop.
#pragma once

#include <map>
#include <string>

#include "kvd/v1/standby.pb.h"
#include "server/node/node.h"

namespace kvd::server {

class RoleLog {
 public:
  // Once a second.
  void Note(node::Node* node);

 private:
  void NoteRole(const v1::ClusterRole& role);
  void NoteProblems(const v1::StandbyStatus& status);

  std::string role_;  // as it was logged last
  // The problems that were logged, by their names and subjects.
  std::map<std::string, std::string> problems_;
};

}  // namespace kvd::server
