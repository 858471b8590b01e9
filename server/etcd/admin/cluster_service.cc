// The service Cluster, and Maintenance's methods about stores. A member is a store that serves
// etcd's API.
#include <spdlog/spdlog.h>

#include "etcd/cluster.pb.h"
#include "proto/etcd_keyspace.h"
#include "server/etcd/admin/store_port.h"
#include "server/etcd/api/methods.h"
#include "server/etcd/api/services.h"
#include "server/etcd/state/errors.h"

namespace kvd::etcd {
namespace {

pb::MemberListResponse MembersOf(const kvd::v1::ListStoresResponse& stores) {
  pb::MemberListResponse response;
  for (const auto& listed : stores.stores()) {
    const auto& store = listed.store();
    auto url = store.labels().find(std::string(kEtcdUrlLabel));
    if (url == store.labels().end() || store.state() == kvd::v1::RoutingResponse::Store::GONE)
      continue;
    pb::Member* member = response.add_members();
    member->set_id(store.store_id());
    member->set_name(absl::StrCat("store-", store.store_id()));
    member->add_peerurls(url->second.substr(0, url->second.find(':')) + "://" + store.address());
    member->add_clienturls(url->second);
  }
  return response;
}

// Clients ask for members when a store has failed, so the last list serves while the controller
// has no leader.
void ListMembers(StorePort* store, const std::shared_ptr<pb::MemberListResponse>& last,
                 const ExchangePtr& x) {
  wire::StoreRequest request;
  request.mutable_list_stores();
  store->AskController(std::move(request), [last, x](const auto& told) {
    if (told.ok()) *last = MembersOf(told->list_stores());
    last->members().empty() && !told.ok() ? x->End(NoLeader()) : x->Answer(last.get());
  });
}

void TellStatus(const StorePort* store, const ExchangePtr& x) {
  wire::EtcdQuery query;
  query.set_size(true);
  auto answer = [store, x](wire::EtcdAnswer& now) {
    pb::StatusResponse response;
    response.set_version(kEtcdVersion);
    response.set_dbsize(static_cast<int64_t>(now.status().bytes()));
    response.set_dbsizeinuse(response.dbsize());
    response.set_leader(now.leader());
    response.set_raftindex(now.status().commit_index());
    response.set_raftterm(now.term());
    response.set_raftappliedindex(now.status().applied_index());
    if (now.leader() == 0) response.add_errors(std::string(NoLeader().message()));
    if (store->LacksRoom()) {
      response.add_errors(
          absl::StrCat("memberID:", x->api().client().view().store.value(), " alarm:NOSPACE "));
    }
    x->Answer(&response, now.revision());
  };
  x->api().client().Read(std::move(query), Freshness::kStale, OrEnd(x, answer));
}

// The one alarm follows the store's disk: it can't be raised or cleared by hand.
void TellAlarms(const StorePort* store, const pb::AlarmRequest& request, const ExchangePtr& x) {
  if (request.action() == pb::AlarmRequest::ACTIVATE)
    return x->End(Unfit("kvd raises and clears alarms by itself: see kvctl health"));
  pb::AlarmResponse response;
  bool asked = request.alarm() == pb::NONE || request.alarm() == pb::NOSPACE;
  if (store->LacksRoom() && asked) {
    if (request.action() == pb::AlarmRequest::DEACTIVATE)
      return x->End(Unfit("the alarm ends by itself once the store's disk has room"));
    pb::AlarmMember* alarm = response.add_alarms();
    alarm->set_memberid(x->api().client().view().store.value());
    alarm->set_alarm(pb::NOSPACE);
  }
  x->Answer(&response);
}

void Defragment(const pb::DefragmentRequest&, const ExchangePtr& x) {
  spdlog::info("etcd's defragment does nothing here: RocksDB frees space by itself");
  pb::DefragmentResponse response;
  x->Answer(&response);
}

void MoveLeader(StorePort* store, const pb::MoveLeaderRequest& request, const ExchangePtr& x) {
  absl::Status unfit = Unfit("bad leader transferee");
  if (request.targetid() == 0) return x->End(unfit);
  store->MoveLeader(StoreId(request.targetid()), [x, unfit](const absl::Status& status) {
    if (!status.ok()) return x->End(absl::IsInvalidArgument(status) ? unfit : status);
    pb::MoveLeaderResponse response;
    x->Answer(&response);
  });
}

}  // namespace

void ServeCluster(Api* api, StorePort* store) {
  auto last = std::make_shared<pb::MemberListResponse>();
  api->Serve<Message>("etcdserverpb.Cluster.MemberList",
                      [store, last](const auto&, const auto& x) { ListMembers(store, last, x); });
  for (const char* change : {"Add", "Remove", "Update", "Promote"}) {
    api->Serve<Message>(absl::StrCat("etcdserverpb.Cluster.Member", change),
                        [](const auto&, const ExchangePtr& x) {
                          x->End(
                              Unfit("members are kvd's stores: one joins by kvd --join, and "
                                    "leaves by kvctl store drain and kvctl store remove"));
                        });
  }
  api->Serve<Message>("etcdserverpb.Maintenance.Status",
                      [store](const auto&, const auto& x) { TellStatus(store, x); });
  api->Serve<pb::AlarmRequest>("etcdserverpb.Maintenance.Alarm",
                               [store](const auto& r, const auto& x) { TellAlarms(store, r, x); });
  api->Serve<pb::DefragmentRequest>("etcdserverpb.Maintenance.Defragment", Defragment);
  api->Serve<pb::MoveLeaderRequest>(
      "etcdserverpb.Maintenance.MoveLeader",
      [store](const auto& r, const auto& x) { MoveLeader(store, r, x); });
}

}  // namespace kvd::etcd
