// The service Cluster, and Maintenance's methods about stores. A member is a store that serves
// etcd's API.
#include <spdlog/spdlog.h>

#include "absl/strings/numbers.h"
#include "absl/strings/str_replace.h"
#include "etcd/cluster.pb.h"
#include "server/etcd/admin/store_port.h"
#include "server/etcd/api/methods.h"
#include "server/etcd/api/services.h"
#include "server/group/etcd/errors.h"

namespace kvd::etcd {
namespace {

// Clients replace their endpoints with these URLs, so each must select the caller's keyspace.
std::string ClientUrlOf(const std::string& default_url, Exchange* x) {
  const KeyspaceSpec& spec = x->api().view().spec;
  if (!spec.named() || x->caller().keyspace.empty()) return default_url;
  size_t colon = default_url.rfind(':');
  uint32_t port = 0;
  if (absl::SimpleAtoi(default_url.substr(colon + 1), &port) && spec.PortFor(port) != 0)
    return absl::StrCat(default_url.substr(0, colon + 1), spec.PortFor(port));
  return absl::StrReplaceAll(default_url, {{"://", absl::StrCat("://", spec.name, ".keyspace.")}});
}

// From the store's own map: clients ask for members when others have failed.
void ListMembers(const StorePort* store, const ExchangePtr& x) {
  pb::MemberListResponse response;
  for (const auto& [id, known] : store->routing().stores()) {
    if (known.gone || known.etcd_url.empty()) continue;
    pb::Member* member = response.add_members();
    member->set_id(id.value());
    member->set_name(absl::StrCat("store-", id.value()));
    member->add_peerurls(known.etcd_url.substr(0, known.etcd_url.find(':')) + "://" +
                         known.address);
    member->add_clienturls(ClientUrlOf(known.etcd_url, x.get()));
  }
  // A client that took an empty list would have no endpoints left.
  if (response.members().empty()) return x->End(NoLeader());
  x->Answer(&response);
}

// Describes the store's own replica, as etcd does, also if it lags or has no leader. A follower
// acknowledges writes before it applies them, so the read waits briefly for the known revision.
void TellStatus(const StorePort* store, const ExchangePtr& x) {
  wire::EtcdQuery query;
  query.set_size(true);
  auto answer = [store, x](wire::EtcdAnswer& now) {
    pb::StatusResponse response;
    response.set_version(kEtcdVersion);
    const KeyspaceSpec& spec = x->api().view().spec;
    response.set_dbsize(
        static_cast<int64_t>(spec.named() ? now.status().charged_bytes() : now.status().bytes()));
    response.set_dbsizequota(static_cast<int64_t>(spec.quota_bytes));
    response.set_dbsizeinuse(response.dbsize());
    response.set_leader(now.leader());
    response.set_raftindex(now.status().commit_index());
    response.set_raftterm(now.term());
    response.set_raftappliedindex(now.status().applied_index());
    if (now.leader() == 0) response.add_errors(std::string(NoLeader().message()));
    if (store->LacksRoom() || spec.IsFull(now.status().charged_bytes())) {
      response.add_errors(
          absl::StrCat("memberID:", x->api().client().view().store.value(), " alarm:NOSPACE "));
    }
    x->Answer(&response, now.revision());
  };
  x->api().client().Read(std::move(query), Freshness::kStale, OrEnd(x, answer),
                         x->api().view().revision);
}

// The one alarm follows the store's disk and the quota. It cannot be raised or cleared manually.
void TellAlarms(const StorePort* store, const pb::AlarmRequest& request, bool at_quota,
                const ExchangePtr& x) {
  if (request.action() == pb::AlarmRequest::ACTIVATE)
    return x->End(Unfit("kvd raises and clears alarms automatically: see kvctl health"));
  pb::AlarmResponse response;
  bool asked = request.alarm() == pb::NONE || request.alarm() == pb::NOSPACE;
  if ((store->LacksRoom() || at_quota) && asked) {
    if (request.action() == pb::AlarmRequest::DEACTIVATE)
      return x->End(
          Unfit(at_quota ? "the keyspace is at its quota: the alarm clears automatically once "
                           "deletes and a compaction have reduced its size"
                         : "the alarm clears automatically once the store's disk has free space"));
    pb::AlarmMember* alarm = response.add_alarms();
    alarm->set_memberid(x->api().client().view().store.value());
    alarm->set_alarm(pb::NOSPACE);
  }
  x->Answer(&response);
}

void OnAlarm(const StorePort* store, const pb::AlarmRequest& request, const ExchangePtr& x) {
  if (x->api().view().spec.quota_bytes == 0) return TellAlarms(store, request, false, x);
  auto respond = [store, &request, x](wire::EtcdAnswer& now) {
    TellAlarms(store, request, x->api().view().spec.IsFull(now.status().charged_bytes()), x);
  };
  x->api().client().Read({}, Freshness::kBestAvailable, OrEnd(x, respond));
}

void Defragment(const pb::DefragmentRequest&, const ExchangePtr& x) {
  spdlog::info("etcd's defragment does nothing here: RocksDB frees space automatically");
  pb::DefragmentResponse response;
  x->Answer(&response);
}

void MoveLeader(StorePort* store, const pb::MoveLeaderRequest& request, const ExchangePtr& x) {
  auto moved = [x](const absl::Status& status) {
    if (absl::IsInvalidArgument(status)) return x->End(Unfit("bad leader transferee"));
    pb::MoveLeaderResponse response;
    status.ok() ? x->Answer(&response) : x->End(status);
  };
  auto move = [store, to = StoreId(request.targetid()), x, moved](wire::EtcdAnswer& now) {
    if (now.leader() != x->api().client().view().store.value()) return x->End(Unfit("not leader"));
    if (!to) return moved(absl::InvalidArgumentError("no target store is specified"));
    to.value() == now.leader() ? moved(absl::OkStatus())
                               : store->MoveLeader(x->api().view().prefix, to, moved);
  };
  x->api().client().Read({}, Freshness::kStale, OrEnd(x, move));
}

}  // namespace

void ServeCluster(Api* api, StorePort* store) {
  api->Serve<Message>("etcdserverpb.Cluster.MemberList",
                      [store](const auto&, const auto& x) { ListMembers(store, x); });
  for (const char* change : {"Add", "Remove", "Update", "Promote"}) {
    api->Serve<Message>(absl::StrCat("etcdserverpb.Cluster.Member", change),
                        [](const auto&, const ExchangePtr& x) {
                          x->End(
                              Unfit("members are kvd's stores: add one with kvd --join, and remove "
                                    "one with kvctl store drain and kvctl store remove"));
                        });
  }
  api->Serve<Message>("etcdserverpb.Maintenance.Status",
                      [store](const auto&, const auto& x) { TellStatus(store, x); });
  api->Serve<pb::AlarmRequest>("etcdserverpb.Maintenance.Alarm",
                               [store](const auto& r, const auto& x) { OnAlarm(store, r, x); });
  api->Serve<pb::DefragmentRequest>("etcdserverpb.Maintenance.Defragment", Defragment);
  api->Serve<pb::MoveLeaderRequest>(
      "etcdserverpb.Maintenance.MoveLeader",
      [store](const auto& r, const auto& x) { MoveLeader(store, r, x); });
}

}  // namespace kvd::etcd
