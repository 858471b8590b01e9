// The service Auth, on kvd's own users and roles.
#include <algorithm>

#include "server/auth/rules.h"
#include "server/etcd/admin/auth_changes.h"
#include "server/etcd/admin/store_port.h"
#include "server/group/etcd/errors.h"

namespace kvd::etcd {
namespace {

// Whether the request reads the user, or a role of that user: any user may do so.
template <class Request>
bool IsAbout(const std::string& name, const Request& request, const AccessRules& rules) {
  if constexpr (requires { request.name(); }) return request.name() == name;
  if constexpr (requires { request.role(); }) {
    for (const auto& user : rules.users()) {
      if (user.name() == name)
        return std::count(user.roles().begin(), user.roles().end(), KvdRole(request.role())) != 0;
    }
  }
  return false;
}

// Most requests mean the same in every keyspace.
template <class Request, class Out>
auto Translate(const Request& request, const AccessRules& rules, const std::string& /*prefix*/,
               Out* out) -> decltype(etcd::Translate(request, rules, out)) {
  return etcd::Translate(request, rules, out);
}
using etcd::Translate;

// Makes the changes from `next` on, one after the other.
void MakeChanges(StorePort* store, const std::shared_ptr<AccessChanges>& changes, size_t next,
                 const std::function<void(const absl::Status&)>& done) {
  if (next == changes->size()) return done(absl::OkStatus());
  store->ChangeAccess(&(*changes)[next], [=](const absl::Status& status, auto*) {
    status.ok() ? MakeChanges(store, changes, next + 1, done) : done(status);
  });
}

template <class Request, class Response>
void Carry(StorePort* store, const Request& request, const AccessRules& rules,
           const ExchangePtr& x) {
  auto response = std::make_shared<Response>();
  auto answer = [x, response](const absl::Status& status) {
    status.ok() ? x->Answer(response.get()) : x->End(status);
  };
  const std::string& prefix = x->api().view().prefix;
  if constexpr (requires { Translate(request, rules, prefix, response.get()); }) {
    const service::Peer& peer = x->caller().peer;
    bool may =
        peer.rights == nullptr || peer.rights->monitors() || IsAbout(peer.name, request, rules);
    answer(may ? Translate(request, rules, prefix, response.get()) : PermissionDenied());
  } else {
    auto changes = std::make_shared<AccessChanges>();
    absl::Status fits = Translate(request, rules, prefix, changes.get());
    fits.ok() ? MakeChanges(store, changes, 0, answer) : answer(fits);
  }
}

template <class Request, class Response>
void ServeAuthMethod(const char* name, Api* api, StorePort* store) {
  api->Serve<Request>(absl::StrCat("etcdserverpb.Auth.", name),
                      [store](const Request& request, const ExchangePtr& x) {
                        store->ShowAccess([store, &request, x](const auto& status, auto* rules) {
                          if (!status.ok()) return x->End(status);
                          Carry<Request, Response>(store, request, *rules, x);
                        });
                      });
}

// Clients that have a password go on without a token if users are off.
void Authenticate(StorePort* store, const pb::AuthenticateRequest& request, const ExchangePtr& x) {
  if (!store->UsersAreOn()) {
    std::shared_ptr<const acl::Rules> rules = store->rules();
    const acl::Rights* user = rules != nullptr ? rules->Find(request.name()) : nullptr;
    bool elsewhere = user != nullptr && !user->etcd_keyspace().empty() &&
                     user->etcd_keyspace() != x->api().view().spec.name;
    return x->End(Unfit(elsewhere
                            ? "a login selects the user's keyspace only after kvctl auth enable"
                            : "authentication is not enabled"));
  }
  kvd::v1::LoginRequest login;
  login.set_user(request.name());
  login.set_password(request.password());
  store->Login(x->caller().peer, login, [x](const absl::Status& status, auto* told) {
    if (absl::IsUnauthenticated(status))
      return x->End(Invalid("authentication failed, invalid user ID or password"));
    // Clients end their watches after any other error.
    if (absl::IsResourceExhausted(status)) return x->End(Unavailable(status.message()));
    if (!status.ok()) return x->End(ToAuthError(status, x->caller().peer));
    pb::AuthenticateResponse response;
    response.set_token(told->token());
    x->Answer(&response);
  });
}

}  // namespace

void ServeAuth(Api* api, StorePort* store) {
  api->Serve<pb::AuthenticateRequest>(
      "etcdserverpb.Auth.Authenticate",
      [store](const auto& request, const auto& x) { Authenticate(store, request, x); });
  api->Serve<Message>("etcdserverpb.Auth.AuthStatus", [store](const auto&, const ExchangePtr& x) {
    std::shared_ptr<const acl::Rules> rules = store->rules();
    pb::AuthStatusResponse response;
    response.set_enabled(rules != nullptr && rules->enabled());
    response.set_authrevision(std::max<uint64_t>(rules != nullptr ? rules->revision() : 0, 1));
    x->Answer(&response);
  });
  ServeAuthMethod<pb::AuthEnableRequest, pb::AuthEnableResponse>("AuthEnable", api, store);
  ServeAuthMethod<pb::AuthDisableRequest, pb::AuthDisableResponse>("AuthDisable", api, store);
#define KVD_SERVE(Name) \
  ServeAuthMethod<pb::Auth##Name##Request, pb::Auth##Name##Response>(#Name, api, store)
  KVD_SERVE(UserAdd);
  KVD_SERVE(UserGet);
  KVD_SERVE(UserList);
  KVD_SERVE(UserDelete);
  KVD_SERVE(UserChangePassword);
  KVD_SERVE(UserGrantRole);
  KVD_SERVE(UserRevokeRole);
  KVD_SERVE(RoleAdd);
  KVD_SERVE(RoleGet);
  KVD_SERVE(RoleList);
  KVD_SERVE(RoleDelete);
  KVD_SERVE(RoleGrantPermission);
  KVD_SERVE(RoleRevokePermission);
#undef KVD_SERVE
}

}  // namespace kvd::etcd
