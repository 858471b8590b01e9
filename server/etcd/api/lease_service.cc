// The service Lease.
#include <algorithm>
#include <deque>
#include <limits>
#include <optional>

#include "server/etcd/api/check_request.h"
#include "server/etcd/api/services.h"
#include "server/etcd/state/errors.h"

namespace kvd::etcd {
namespace {

void OnGrant(const pb::LeaseGrantRequest& request, const ExchangePtr& x) {
  if (request.ttl() > kLeaseSecondsMax)
    return x->End(Refusal(absl::StatusCode::kOutOfRange, "too large lease TTL"));
  GrantLease(request, &x->api().client(), OrEnd(x, [x](wire::EtcdAnswer& answer) {
               pb::LeaseGrantResponse response;
               response.set_id(answer.lease().id());
               response.set_ttl(answer.lease().ttl());
               x->Answer(&response, answer.revision());
             }));
}

// Reads the lease; the caller needs the right on each key that is listed.
void ShowLease(const pb::LeaseTimeToLiveRequest& asked, acl::Right right, const ExchangePtr& x,
               const std::function<void(wire::EtcdAnswer&)>& then) {
  wire::EtcdQuery query;
  *query.mutable_time_to_live() = asked;
  auto check = [right, x, then](wire::EtcdAnswer& answer) {
    Needed needed(x->request<Message>());
    for (const std::string& key : answer.lease().keys()) needed.Add(right, key);
    absl::Status allowed = x->Readmit(needed);
    allowed.ok() ? then(answer) : x->End(allowed);
  };
  x->api().client().Read(std::move(query), Freshness::kLinearizable, OrEnd(x, check));
}

void OnRevoke(const pb::LeaseRevokeRequest& request, const ExchangePtr& x) {
  CheckLeaseKeys({request.id()}, x, [&request, x] {
    wire::EtcdCommand command;
    command.mutable_revoke()->set_id(request.id());
    x->api().client().Write(command, OrEnd(x, [x](wire::EtcdAnswer& answer) {
                              pb::LeaseRevokeResponse response;
                              x->Answer(&response, answer.revision());
                            }));
  });
}

void OnTimeToLive(const pb::LeaseTimeToLiveRequest& request, const ExchangePtr& x) {
  ShowLease(request, acl::Right::kRead, x, [x](wire::EtcdAnswer& answer) {
    x->Answer(answer.mutable_lease(), answer.revision());
  });
}

void OnLeases(const pb::LeaseLeasesRequest&, const ExchangePtr& x) {
  ListLeases(&x->api().client(), [x](const absl::Status& status, const LeaseList& leases) {
    if (!status.ok()) return x->End(status);
    pb::LeaseLeasesResponse response;
    for (const auto& [id, ttl_s] : leases) response.add_leases()->set_id(id);
    x->Answer(&response);
  });
}

void ListLeasesFrom(int64_t id, const std::shared_ptr<LeaseList>& leases, KeyspaceClient* client,
                    const std::function<void(const absl::Status&, const LeaseList&)>& done) {
  wire::EtcdQuery query;
  query.set_leases_from(id);
  client->Read(std::move(query), Freshness::kLinearizable, [leases, client, done](auto& answer) {
    if (!answer.ok()) return done(answer.status(), *leases);
    for (const auto& lease : answer->leases().leases()) (*leases)[lease.id()] = lease.ttl();
    if (!answer->leases().more()) return done(absl::OkStatus(), *leases);
    client->loop()->Post([leases, client, done] {
      ListLeasesFrom(leases->rbegin()->first + 1, leases, client, done);
    });
  });
}

// Keep-alives are under way side by side, and answered in order.
class KeepAliveStream : public Exchange {
 public:
  using Exchange::Exchange;

  void Receive(MessagePtr request) override {
    constexpr size_t kUnderWayMax = 100'000;
    if (ended()) return;
    Needed needed(*request);
    absl::Status allowed = Admit(needed, *request);
    if (answers_.size() >= kUnderWayMax) allowed.Update(Exhausted("too many requests"));
    if (!allowed.ok()) return End(allowed);
    wire::EtcdQuery query;
    query.mutable_keep_alive()->Swap(static_cast<pb::LeaseKeepAliveRequest*>(request.get()));
    std::optional<wire::EtcdAnswer>* slot = &answers_.emplace_back();
    api().client().Read(std::move(query), Freshness::kLinearizable,
                        OrEnd(shared_from_this(), [this, slot](wire::EtcdAnswer& answer) {
                          *slot = std::move(answer);
                          SendAnswers();
                        }));
  }

  void EndOfRequests() override {
    closed_ = true;
    SendAnswers();
  }

 private:
  void SendAnswers() {
    for (; !answers_.empty(); answers_.pop_front()) {
      const std::optional<wire::EtcdAnswer>& answer = answers_.front();
      if (!answer.has_value()) return;
      pb::LeaseKeepAliveResponse response;
      response.set_id(answer->lease().id());
      response.set_ttl(answer->lease().ttl());
      Send(&response, answer->revision());
    }
    if (closed_) End(absl::OkStatus());
  }

  std::deque<std::optional<wire::EtcdAnswer>> answers_;
  bool closed_ = false;
};

}  // namespace

void CheckLeaseKeys(std::set<int64_t> leases, const ExchangePtr& exchange,
                    const std::function<void()>& then) {
  if (leases.empty() || MayWriteAll(exchange->caller().peer)) return then();
  pb::LeaseTimeToLiveRequest show;
  show.set_id(*leases.begin());
  show.set_keys(true);
  leases.erase(leases.begin());
  ShowLease(show, acl::Right::kWrite, exchange,
            [leases, exchange, then](auto&) { CheckLeaseKeys(leases, exchange, then); });
}

void GrantLease(pb::LeaseGrantRequest request, KeyspaceClient* client, KeyspaceClient::Done done) {
  constexpr auto kIdMax = static_cast<uint64_t>(std::numeric_limits<int64_t>::max());
  // Ids have 16 hexadecimal digits, as etcd's usually do.
  if (request.id() == 0)
    request.set_id(static_cast<int64_t>(client->loop()->random().Between(kIdMax / 4, kIdMax)));
  request.set_ttl(std::max(request.ttl(), kLeaseSecondsMin));
  wire::EtcdCommand command;
  command.mutable_grant()->Swap(&request);
  client->Write(command, std::move(done));
}

void ListLeases(KeyspaceClient* client,
                const std::function<void(const absl::Status&, const LeaseList&)>& done) {
  ListLeasesFrom(std::numeric_limits<int64_t>::min(), std::make_shared<LeaseList>(), client, done);
}

void ServeLease(Api* api) {
  api->Serve<pb::LeaseGrantRequest>("etcdserverpb.Lease.LeaseGrant", OnGrant);
  api->Serve<pb::LeaseRevokeRequest>("etcdserverpb.Lease.LeaseRevoke", OnRevoke);
  api->Serve<pb::LeaseTimeToLiveRequest>("etcdserverpb.Lease.LeaseTimeToLive", OnTimeToLive);
  api->Serve<pb::LeaseLeasesRequest>("etcdserverpb.Lease.LeaseLeases", OnLeases);
  api->ServeStream<KeepAliveStream>("etcdserverpb.Lease.LeaseKeepAlive");
}

}  // namespace kvd::etcd
