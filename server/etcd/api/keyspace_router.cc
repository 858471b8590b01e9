#include "server/etcd/api/keyspace_router.h"

#include "server/auth/peer_owner.h"
#include "server/group/etcd/errors.h"

namespace kvd::etcd {

void KeyspaceRouter::Identify(service::Peer* peer) {
  if (guard_ == nullptr || peer->generation != 0) return;
  MonotonicTime now = peer->began;
  if (!peer->token.empty()) peer->began = directory_->tokens.CheckedAt(peer->token, now);
  guard_->Resolve(peer);
  if (!peer->token.empty() && !peer->name.empty()) directory_->tokens.Renew(peer->token, now);
}

absl::StatusOr<ViewPtr> KeyspaceRouter::Select(Caller* caller) {
  Identify(&caller->peer);
  if (!caller->refusal.ok()) return caller->refusal;
  const std::string& of_user = caller->peer.etcd_keyspace;
  std::string name = caller->keyspace.empty() ? of_user : caller->keyspace;
  if (!of_user.empty() && of_user != name) return PermissionDenied();
  auto found = directory_->views.find(name.empty() ? kDefaultKeyspace : name);
  if (found != directory_->views.end()) return found->second;
  return directory_->complete ? NoKeyspace(name) : NoLeader();
}

std::shared_ptr<Call> KeyspaceRouter::Begin(Method method, Caller caller,
                                            std::shared_ptr<Reply> reply) {
  absl::StatusOr<ViewPtr> view = stopped_ ? Stopped() : Select(&caller);
  if (view.ok()) {
    // With several keyspaces, more connections must not give one of them a larger share.
    std::string_view keyspace;
    if (directory_->views.size() > 1) keyspace = (*view)->spec.name;
    reply->ticket = std::make_shared<admission::Ticket>(
        service::ConnectionOf(*requests_, caller.peer, keyspace));
    return ApiOf(*view).Begin(method, std::move(caller), std::move(reply));
  }
  if (guard_ != nullptr && absl::IsPermissionDenied(view.status())) {
    guard_->RecordRefusal(
        caller.peer, Needed(kEtcdPrefix, method->input_type()).need(),
        absl::PermissionDeniedError("the user or the endpoint belongs to another keyspace"));
  }
  auto refused = std::make_shared<Exchange>(Exchange::Ends{&default_api(), {}, std::move(reply)});
  refused->End(view.status());
  return refused;
}

Api& KeyspaceRouter::ApiOf(const ViewPtr& view) {
  std::unique_ptr<Api>& api = apis_[view];
  if (api == nullptr) api = make_(view.get());
  return *api;
}

void KeyspaceRouter::Remove(const ViewPtr& view) {
  constexpr Duration kTasksEndWithin = std::chrono::minutes(1);
  Apis::node_type node = apis_.extract(view);
  if (node.empty()) return;
  if (loop_->Now() > std::exchange(removed_at_, loop_->Now()) + kTasksEndWithin)
    std::erase_if(removed_, [](const auto& old) { return !old.mapped()->has_calls(); });
  node.mapped()->Stop(NoKeyspace(view->spec.name));
  removed_.push_back(std::move(node));
}

void KeyspaceRouter::Stop() {
  stopped_ = true;
  for (auto& [view, api] : apis_) api->Stop(Stopped());
}

}  // namespace kvd::etcd
