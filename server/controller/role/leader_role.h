// A duty of the controller's leader. Each replica of the controller's group has every role, and a
// role acts only while that replica leads. Roles live on the store's loop: see ControllerRoles.
#pragma once

namespace kvd::node {

class LeaderRole {
 public:
  LeaderRole() = default;
  LeaderRole(const LeaderRole&) = delete;
  LeaderRole& operator=(const LeaderRole&) = delete;
  virtual ~LeaderRole() = default;

  // Called several times a second, also on a follower, where a role abandons its work.
  virtual void Tick() {}
};

}  // namespace kvd::node
