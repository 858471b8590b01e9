#include "server/etcd/api/api.h"

#include <vector>

#include "proto/foundation/base/check.h"
#include "server/etcd/api/methods.h"
#include "server/etcd/api/services.h"
#include "server/group/etcd/errors.h"

namespace kvd::etcd {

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
  } else if (const absl::Status opened =
                 entry.make && exchange->ticket() != nullptr
                     ? exchange->ticket()->OpenStream(method->name(),
                                                      method->name() == "LeaseKeepAlive")
                     : absl::OkStatus();
             !opened.ok()) {
    exchange->End(Exhausted(opened.message()));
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
