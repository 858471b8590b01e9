#include "server/daemon/job_host/remote_input.h"

#include <utility>

namespace kvd::jobs {
namespace {

constexpr Duration kTimeout = std::chrono::seconds(3);
constexpr Duration kAvoidance = std::chrono::seconds(30);

}  // namespace

std::vector<StoreId> RemoteInput::Candidates(const std::string& key) {
  std::erase_if(avoided_until_,
                [now = loop_->Now()](const auto& store) { return store.second <= now; });
  const client::Routing& routing = node_->routing();
  const client::Routing::Shard* shard = routing.Find(key);
  if (shard == nullptr) return {};
  const auto members = routing.groups().find(shard->group);
  if (members == routing.groups().end()) return {};
  std::vector<StoreId> stores;
  for (const client::Routing::Member& member : members->second) {
    if (member.store != self_ && !avoided_until_.contains(member.store))
      stores.push_back(member.store);
  }
  if (!stores.empty()) std::swap(stores.back(), stores[loop_->random().Below(stores.size())]);
  return stores;
}

void RemoteInput::Fetch(const KeyRange& range, Timestamp at, Answer<InputPage> answer) {
  node::wire::StoreRequest request;
  request.mutable_job_input()->mutable_range()->set_start(range.start);
  request.mutable_job_input()->mutable_range()->set_end(range.end);
  request.mutable_job_input()->set_at(at.value());
  Try(Candidates(range.start), request, std::move(answer));
}

void RemoteInput::Try(std::vector<StoreId> stores, const node::wire::StoreRequest& request,
                      Answer<InputPage> answer) {
  if (stores.empty()) return answer(InputPage());
  const StoreId store = stores.back();
  stores.pop_back();
  auto done = [self = shared_from_this(), store, stores = std::move(stores), request,
               answer = std::move(answer)](absl::StatusOr<node::wire::StoreResponse> response) {
    if (response.ok() && !response->job_input().end().empty())
      return answer(std::move(*response->mutable_job_input()));
    if (!response.ok()) self->avoided_until_[store] = self->loop_->Now() + kAvoidance;
    self->Try(stores, request, answer);
  };
  node_->caller().ToStore(store, request, kTimeout, std::move(done));
}

}  // namespace kvd::jobs
