// The service Lease.
#include <algorithm>
#include <deque>
#include <limits>
#include <optional>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "server/auth/rules.h"
#include "server/etcd/api/lease_access.h"
#include "server/etcd/api/services.h"
#include "server/etcd/requests/check_request.h"
#include "server/group/etcd/errors.h"
#include "server/group/etcd/lease_credential.h"

namespace kvd::etcd {
namespace {

// `token` is empty, or the gate has verified it. server/auth/rules.h has its format.
LeaseCredential CredentialOf(const acl::Rights& user, const std::string& token) {
  LeaseCredential credential{.password = static_cast<uint32_t>(user.credential()) | 1};
  const std::vector<std::string> parts = absl::StrSplit(token, ':');
  if (uint64_t end_ms = 0; parts.size() > 1 && absl::SimpleAtoi(parts[1], &end_ms))
    credential.token_end_s = static_cast<uint32_t>(end_ms / 1000);
  return credential;
}

void OnGrant(const pb::LeaseGrantRequest& request, const ExchangePtr& x) {
  if (request.ttl() > kLeaseSecondsMax)
    return x->End(Refusal(absl::StatusCode::kOutOfRange, "too large lease TTL"));
  GrantLease(request, x.get(), OrEnd(x, [x](wire::EtcdAnswer& answer) {
               pb::LeaseGrantResponse response;
               response.set_id(answer.lease().id());
               response.set_ttl(answer.lease().ttl());
               x->Answer(&response, answer.revision());
             }));
}

void OnRevoke(const pb::LeaseRevokeRequest& request, const ExchangePtr& x) {
  RequireLeases({request.id()}, acl::Right::kWrite, x, [&request, x] {
    wire::EtcdCommand command;
    command.mutable_revoke()->set_id(request.id());
    x->api().client().Write(command, OrEnd(x, [x](wire::EtcdAnswer& answer) {
                              pb::LeaseRevokeResponse response;
                              x->Answer(&response, answer.revision());
                            }));
  });
}

void OnTimeToLive(const pb::LeaseTimeToLiveRequest& request, const ExchangePtr& x) {
  wire::EtcdQuery query;
  *query.mutable_time_to_live() = request;
  auto respond = [x](wire::EtcdAnswer& answer) {
    absl::Status allowed = CheckListedKeys(answer.lease(), acl::Right::kRead,
                                           pb::LeaseTimeToLiveRequest::descriptor(), x.get());
    allowed.ok() ? x->Answer(answer.mutable_lease(), answer.revision()) : x->End(allowed);
  };
  x->api().client().Read(std::move(query), Freshness::kLinearizable, OrEnd(x, respond));
}

// The list is complete or refused: a filtered one would show other users' leases that have no keys
// yet, which anybody may revoke.
void OnLeases(const pb::LeaseLeasesRequest&, const ExchangePtr& x) {
  ListLeases(&x->api().client(), Freshness::kLinearizable,
             [x](const absl::Status& status, const LeaseList& leases) {
               if (!status.ok()) return x->End(status);
               auto response = std::make_shared<pb::LeaseLeasesResponse>();
               std::vector<int64_t> ids;
               ids.reserve(leases.size());
               for (const auto& [id, ttl_s] : leases) {
                 response->add_leases()->set_id(id);
                 ids.push_back(id);
               }
               RequireLeases(std::move(ids), acl::Right::kRead, x,
                             [x, response] { x->Answer(response.get()); });
             });
}

void ListLeasesFrom(int64_t id, const std::shared_ptr<LeaseList>& leases, KeyspaceClient* client,
                    Freshness freshness,
                    const std::function<void(const absl::Status&, const LeaseList&)>& done) {
  wire::EtcdQuery query;
  query.set_leases_from(id);
  client->Read(std::move(query), freshness, [=](auto& answer) {
    if (!answer.ok()) return done(answer.status(), *leases);
    for (const auto& lease : answer->leases().leases()) (*leases)[lease.id()] = lease.ttl();
    if (!answer->leases().more()) return done(absl::OkStatus(), *leases);
    client->loop()->Post(
        [=] { ListLeasesFrom(leases->rbegin()->first + 1, leases, client, freshness, done); });
  });
}

// Keep-alives run concurrently, and their responses are sent in order. A refused one ends the
// stream after the responses to earlier ones.
class KeepAliveStream : public Exchange {
 public:
  using Exchange::Exchange;

  void Receive(MessagePtr request) override {
    if (ended()) return;
    const bool has_owners = api().view().leases_have_owners;
    Needed needed(api().view().prefix, *request);
    needed.need().admits_former_user = has_owners;
    absl::Status allowed = Admit(needed, *request);
    if (allowed.ok()) allowed = AddWaiting(kRenewalBytes, /*renews=*/true);
    if (!allowed.ok()) return End(allowed);
    Slot* slot = &answers_.emplace_back();
    wire::EtcdQuery query;
    query.mutable_keep_alive()->set_id(static_cast<pb::LeaseKeepAliveRequest&>(*request).id());
    const service::Peer& peer = caller().peer;
    if (peer.former_user != nullptr) {
      query.set_lease_owner(peer.former_user->owner());
      LeaseCredential credential = CredentialOf(*peer.former_user, peer.token);
      if (!peer.superseded) credential.password = 0;
      query.set_excluded_credential(credential.Encode());
    } else if (!MayUseAllKeys(peer, api().view().prefix, acl::Right::kWrite)) {
      if (!has_owners) return RenewByKeys(query.keep_alive().id(), slot);
      query.set_lease_owner(peer.rights->owner());
    }
    Renew(std::move(query), slot);
  }

  void EndOfRequests() override {
    closed_ = true;
    SendAnswers();
  }

 private:
  using Slot = std::optional<absl::StatusOr<wire::EtcdAnswer>>;

  static constexpr size_t kRenewalBytes = 1 << 10;

  void Renew(wire::EtcdQuery query, Slot* slot) {
    auto take = [this, slot](wire::EtcdAnswer& answer) {
      if (ended()) return;
      if (answer.foreign_lease()) return RenewByKeys(answer.lease().id(), slot);
      *slot = std::move(answer);
      SendAnswers();
    };
    api().client().Read(std::move(query), Freshness::kLinearizable,
                        OrEnd(shared_from_this(), take));
  }

  // The lease is not the caller's own, so the permissions on its keys decide.
  void RenewByKeys(int64_t id, Slot* slot) {
    auto decided = [this, id, slot](const absl::Status& verdict) {
      wire::EtcdQuery query;
      query.mutable_keep_alive()->set_id(id);
      if (verdict.ok()) return Renew(std::move(query), slot);
      *slot = verdict;
      SendAnswers();
    };
    // An expired token is refused here.
    const absl::Status admitted = Readmit(pb::LeaseKeepAliveRequest::default_instance());
    if (!admitted.ok()) return decided(admitted);
    CheckLeases({id}, acl::Right::kWrite, pb::LeaseKeepAliveRequest::descriptor(),
                shared_from_this(), decided);
  }

  void SendAnswers() {
    for (; !answers_.empty(); answers_.pop_front()) {
      const Slot& slot = answers_.front();
      if (!slot.has_value()) return;
      const absl::StatusOr<wire::EtcdAnswer>& answer = *slot;
      if (!answer.ok()) return End(answer.status());
      pb::LeaseKeepAliveResponse response;
      response.set_id(answer->lease().id());
      response.set_ttl(answer->lease().ttl());
      RemoveWaiting(kRenewalBytes);
      Send(&response, answer->revision());
    }
    if (closed_) End(absl::OkStatus());
  }

  std::deque<Slot> answers_;
  bool closed_ = false;
};

}  // namespace

void GrantLease(pb::LeaseGrantRequest request, Exchange* exchange, KeyspaceClient::Done done) {
  KeyspaceClient* client = &exchange->api().client();
  constexpr auto kIdMax = static_cast<uint64_t>(std::numeric_limits<int64_t>::max());
  // Ids have 16 hexadecimal digits, as etcd's usually do.
  if (request.id() == 0)
    request.set_id(static_cast<int64_t>(client->loop()->random().Between(kIdMax / 4, kIdMax)));
  request.set_ttl(std::max(request.ttl(), kLeaseSecondsMin));
  wire::EtcdCommand command;
  command.mutable_grant()->Swap(&request);
  const acl::Rights* user = exchange->caller().peer.rights.get();
  if (user != nullptr && client->view().leases_have_owners) {
    command.set_lease_owner(user->owner());
    command.set_lease_credential(CredentialOf(*user, exchange->caller().peer.token).Encode());
  }
  client->Write(command, std::move(done));
}

void ListLeases(KeyspaceClient* client, Freshness freshness,
                const std::function<void(const absl::Status&, const LeaseList&)>& done) {
  ListLeasesFrom(std::numeric_limits<int64_t>::min(), std::make_shared<LeaseList>(), client,
                 freshness, done);
}

void ServeLease(Api* api) {
  api->Serve<pb::LeaseGrantRequest>("etcdserverpb.Lease.LeaseGrant", OnGrant);
  api->Serve<pb::LeaseRevokeRequest>("etcdserverpb.Lease.LeaseRevoke", OnRevoke);
  api->Serve<pb::LeaseTimeToLiveRequest>("etcdserverpb.Lease.LeaseTimeToLive", OnTimeToLive);
  api->Serve<pb::LeaseLeasesRequest>("etcdserverpb.Lease.LeaseLeases", OnLeases);
  api->ServeStream<KeepAliveStream>("etcdserverpb.Lease.LeaseKeepAlive");
}

}  // namespace kvd::etcd
