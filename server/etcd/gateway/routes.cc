#include "server/etcd/gateway/routes.h"

#include "server/etcd/api/methods.h"

namespace kvd::etcd {
namespace {

struct Route {
  std::string_view path;
  std::string_view method;  // unique among all services
};

constexpr Route kRoutes[] = {
    {"kv/range", "Range"},
    {"kv/put", "Put"},
    {"kv/deleterange", "DeleteRange"},
    {"kv/txn", "Txn"},
    {"kv/compaction", "Compact"},
    {"watch", "Watch"},
    {"lease/grant", "LeaseGrant"},
    {"lease/revoke", "LeaseRevoke"},
    {"lease/keepalive", "LeaseKeepAlive"},
    {"lease/timetolive", "LeaseTimeToLive"},
    {"lease/leases", "LeaseLeases"},
    {"kv/lease/revoke", "LeaseRevoke"},
    {"kv/lease/timetolive", "LeaseTimeToLive"},
    {"kv/lease/leases", "LeaseLeases"},
    {"cluster/member/add", "MemberAdd"},
    {"cluster/member/remove", "MemberRemove"},
    {"cluster/member/update", "MemberUpdate"},
    {"cluster/member/list", "MemberList"},
    {"cluster/member/promote", "MemberPromote"},
    {"maintenance/alarm", "Alarm"},
    {"maintenance/status", "Status"},
    {"maintenance/defragment", "Defragment"},
    {"maintenance/hash", "Hash"},
    {"maintenance/hashkv", "HashKV"},
    {"maintenance/snapshot", "Snapshot"},
    {"maintenance/transfer-leadership", "MoveLeader"},
    {"auth/enable", "AuthEnable"},
    {"auth/disable", "AuthDisable"},
    {"auth/status", "AuthStatus"},
    {"auth/authenticate", "Authenticate"},
    {"auth/user/add", "UserAdd"},
    {"auth/user/get", "UserGet"},
    {"auth/user/list", "UserList"},
    {"auth/user/delete", "UserDelete"},
    {"auth/user/changepw", "UserChangePassword"},
    {"auth/user/grant", "UserGrantRole"},
    {"auth/user/revoke", "UserRevokeRole"},
    {"auth/role/add", "RoleAdd"},
    {"auth/role/get", "RoleGet"},
    {"auth/role/list", "RoleList"},
    {"auth/role/delete", "RoleDelete"},
    {"auth/role/grant", "RoleGrantPermission"},
    {"auth/role/revoke", "RoleRevokePermission"},
    {"lock/lock", "Lock"},
    {"lock/unlock", "Unlock"},
    {"election/campaign", "Campaign"},
    {"election/proclaim", "Proclaim"},
    {"election/leader", "Leader"},
    {"election/observe", "Observe"},
    {"election/resign", "Resign"},
};

}  // namespace

std::optional<std::string_view> WithoutVersion(std::string_view path) {
  for (std::string_view version : {"/v3/", "/v3beta/"}) {
    if (path.starts_with(version)) return path.substr(version.size());
  }
  return std::nullopt;
}

Method MethodAt(std::string_view route) {
  for (const auto& [path, name] : kRoutes) {
    if (path != route) continue;
    for (Method method : Methods()) {
      if (method->name() == name) return method;
    }
  }
  return nullptr;
}

}  // namespace kvd::etcd
