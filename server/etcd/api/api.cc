#include "server/etcd/api/api.h"

#include <vector>

#include "proto/foundation/base/budget.h"
#include "proto/foundation/base/check.h"
#include "server/etcd/api/methods.h"
#include "server/etcd/api/services.h"
#include "server/group/etcd/errors.h"

namespace kvd::etcd {

void Exchange::Receive(MessagePtr request) {
  if (ended_ || request_ != nullptr) return;
  request_ = std::move(request);
  absl::Status allowed;
  if (api().guard_ != nullptr) {
    Needed needed(api().view().prefix, *request_);
    allowed = Admit(needed, *request_);
  }
  allowed.ok() ? Handle() : End(allowed);
}

absl::Status Exchange::Admit(Needed& needed, const Message& request) {
  if (api().guard_ == nullptr) return absl::OkStatus();
  absl::Status verdict = api().guard_->CheckNeed(&caller().peer, needed.need(), request);
  return verdict.ok() ? CheckKeyspace(needed.need()) : ToAuthError(verdict, caller().peer);
}

// Leases and revisions belong to no key, so permissions on keys do not protect them.
absl::Status Exchange::CheckKeyspace(const acl::Need& need) {
  const service::Peer& peer = caller().peer;
  const KeyspaceSpec& spec = api().view().spec;
  if (!peer.etcd_keyspace.empty() && peer.etcd_keyspace != spec.name)
    return Unavailable("the user's keyspace has changed");
  bool allowed = !spec.named() || need.level == acl::Level::kAnybody ||
                 MayUseSomeKeys(peer, api().view().prefix);
  return allowed ? absl::OkStatus() : PermissionDenied();
}

absl::Status Exchange::Readmit(const Message& request) {
  Needed needed(api().view().prefix, request);
  return Readmit(needed);
}

absl::Status Exchange::Readmit(Needed& needed) {
  if (api().guard_ == nullptr) return absl::OkStatus();
  absl::Status verdict = api().guard_->Recheck(&caller().peer, needed.need());
  return verdict.ok() ? CheckKeyspace(needed.need()) : ToAuthError(verdict, caller().peer);
}

bool Exchange::RightsAreOutdated() const {
  return api().guard_ != nullptr && api().guard_->Outdated(ends_.caller.peer);
}

void Exchange::SendFilled(const Message& response) {
  if (ended_) return;
  if (api().guard_ != nullptr) api().guard_->CountBytes(caller().peer, response);
  ends_.reply->Send(response);
}

void Exchange::End(const absl::Status& status) {
  if (std::exchange(ended_, true)) return;
  ExchangePtr self = shared_from_this();
  if (handler_ == nullptr) api().streams_.erase(this);
  ++api().client().view().calls;
  if (!status.ok() && !absl::IsCancelled(status)) ++api().client().view().failed_calls;
  std::exchange(ends_.reply, nullptr)->Finish(status);
  OnEnd(status);
}

bool Exchange::HasRoom() const {
  return !ended_ && ends_.reply->unsent_bytes() < Budget<size_t>(2 << 20, 4 << 10);
}

Api::Api(Loop* loop, KeyspacePort port, KeyspaceView* view, Guard* guard, const ApiOptions& options)
    : options_(options), guard_(guard), client_(loop, std::move(port), view) {
  for (auto serve : {ServeKv, ServeRangeStream, ServeWatch, ServeLease, ServeRecipes, ServeCopies})
    serve(this);
}

Api::Entry& Api::EntryOf(const std::string& name) {
  auto method = std::find_if(Methods().begin(), Methods().end(),
                             [&name](Method m) { return m->full_name() == name; });
  KVD_CHECK(method != Methods().end());
  return entries_[*method];
}

std::shared_ptr<Call> Api::Begin(Method method, Caller caller, std::shared_ptr<Reply> reply) {
  const Entry& entry = entries_.at(method);
  bool lacks_leader = caller.requires_leader && client_.leaderless();
  Exchange::Ends ends{this, std::move(caller), std::move(reply), call_counter_};
  ExchangePtr exchange = entry.make ? entry.make(std::move(ends))
                                    : std::make_shared<Exchange>(std::move(ends), &entry.handler);
  if (client_.stopped() || lacks_leader) {
    exchange->End(client_.stopped() ? Stopped() : NoLeader());
  } else if (entry.make) {
    streams_[exchange.get()] = exchange;
    if (leader_watch_ == nullptr) WatchLeader();
  }
  return exchange;
}

void Api::WatchLeader() {
  leader_watch_ = client_.loop()->After(milliseconds(500), [this] {
    if (client_.leaderless()) {
      for (const auto& [key, stream] : std::map(streams_)) {
        if (stream->caller().requires_leader) stream->End(NoLeader());
      }
    }
    streams_.empty() ? leader_watch_.reset() : WatchLeader();
  });
}

void Api::Stop(const absl::Status& reason) {
  client_.Stop(reason);
  while (!streams_.empty()) streams_.begin()->second->End(reason);
  hub_.Stop();
  leader_watch_.reset();
}

KeyspaceClient::Done OrEnd(ExchangePtr exchange, std::function<void(wire::EtcdAnswer&)> then) {
  return [exchange = std::move(exchange), then = std::move(then)](auto& answer) {
    answer.ok() ? then(*answer) : exchange->End(answer.status());
  };
}

}  // namespace kvd::etcd
