#include "server/etcd/api/rights.h"

#include <map>

#include "etcd/auth.pb.h"
#include "etcd/cluster.pb.h"
#include "etcd/election.pb.h"
#include "etcd/import.pb.h"
#include "etcd/lease.pb.h"
#include "etcd/lock.pb.h"
#include "etcd/watch.pb.h"
#include "proto/types/etcd_keyspace.h"
#include "server/auth/rules.h"
#include "server/group/etcd/errors.h"
#include "server/group/etcd/keyspace_reader.h"

namespace kvd::etcd {
namespace {

using acl::Level;
using acl::Right;
namespace pb = etcdserverpb;

constexpr std::string_view kToLastKey("\0", 1);

void AddUses(const pb::RangeRequest& r, Needed* n) { n->Add(Right::kRead, r.key(), r.range_end()); }

void AddUses(const pb::WatchCreateRequest& r, Needed* n) {
  n->Add(Right::kRead, r.key(), r.range_end());
}

void AddUses(const pb::PutRequest& r, Needed* n) {
  n->Add(Right::kWrite, r.key());
  if (r.prev_kv()) n->Add(Right::kRead, r.key());
}

void AddUses(const pb::DeleteRangeRequest& r, Needed* n) {
  n->Add(Right::kWrite, r.key(), r.range_end());
  if (r.prev_kv()) n->Add(Right::kRead, r.key(), r.range_end());
}

void AddUses(const pb::TxnRequest& r, Needed* n) {
  for (const pb::Compare& c : r.compare()) n->Add(Right::kRead, c.key(), c.range_end());
  for (const auto* branch : {&r.success(), &r.failure()}) {
    for (const pb::RequestOp& op : *branch) {
      if (op.has_request_range()) AddUses(op.request_range(), n);
      if (op.has_request_put()) AddUses(op.request_put(), n);
      if (op.has_request_delete_range()) AddUses(op.request_delete_range(), n);
      if (op.has_request_txn()) AddUses(op.request_txn(), n);
    }
  }
}

// A compaction takes the history of all keys.
void AddUses(const pb::CompactionRequest&, Needed* n) { n->Add(Right::kWrite, "", kToLastKey); }

void AddUses(const pb::AlarmRequest& r, Needed* n) {
  if (r.action() != pb::AlarmRequest::GET) n->AddMaintenance(Right::kWrite);
}
void AddUses(const pb::SnapshotRequest&, Needed* n) { n->AddMaintenance(Right::kRead); }
void AddUses(const pb::HashRequest&, Needed* n) { n->AddMaintenance(Right::kRead); }
void AddUses(const pb::HashKVRequest&, Needed* n) { n->AddMaintenance(Right::kRead); }
void AddUses(const pb::DefragmentRequest&, Needed* n) { n->AddMaintenance(Right::kWrite); }
void AddUses(const v1::LoadRequest&, Needed* n) { n->AddMaintenance(Right::kWrite); }

void AddLine(const std::string& name, bool joins, Needed* n) {
  n->Add(Right::kRead, name + '/', PrefixEnd(name + '/'));
  if (joins) n->Add(Right::kWrite, name + '/', PrefixEnd(name + '/'));
}

void AddLeader(const v3electionpb::LeaderKey& leader, Needed* n) {
  n->Add(Right::kRead, leader.key());
  n->Add(Right::kWrite, leader.key());
}

void AddUses(const v3lockpb::LockRequest& r, Needed* n) { AddLine(r.name(), true, n); }
void AddUses(const v3lockpb::UnlockRequest& r, Needed* n) { n->Add(Right::kWrite, r.key()); }
void AddUses(const v3electionpb::CampaignRequest& r, Needed* n) { AddLine(r.name(), true, n); }
void AddUses(const v3electionpb::LeaderRequest& r, Needed* n) { AddLine(r.name(), false, n); }
void AddUses(const v3electionpb::ProclaimRequest& r, Needed* n) { AddLeader(r.leader(), n); }
void AddUses(const v3electionpb::ResignRequest& r, Needed* n) { AddLeader(r.leader(), n); }

struct Rule {
  Level level = Level::kAdmin;
  bool changes = true;
  void (*add)(const Message&, Needed*) = nullptr;
};
using Rules = std::map<const google::protobuf::Descriptor*, Rule>;

template <class Request>
void AddUsesOf(const Message& message, Needed* n) {
  const auto& request = static_cast<const Request&>(message);
  if constexpr (requires { AddUses(request, n); }) AddUses(request, n);
}

template <class... Requests>
void AddRules(Level level, bool changes, Rules* rules) {
  (rules->emplace(Requests::descriptor(), Rule{level, changes, AddUsesOf<Requests>}), ...);
}

// A request that names keys is a change if it needs the right to write one.
const Rules* MakeRules() {
  using namespace pb;
  using namespace v3electionpb;
  constexpr bool kReads = false, kChanges = true;
  auto* rules = new Rules;
  // Patroni reads the member list before it logs in.
  AddRules<AuthenticateRequest, MemberListRequest, StatusRequest>(Level::kAnybody, kReads, rules);
  AddRules<RangeRequest, PutRequest, DeleteRangeRequest, TxnRequest, CompactionRequest,
           WatchCreateRequest, WatchProgressRequest, LeaseKeepAliveRequest, LeaseTimeToLiveRequest,
           LeaseLeasesRequest, AlarmRequest, v3lockpb::LockRequest, v3lockpb::UnlockRequest,
           CampaignRequest, LeaderRequest, ProclaimRequest, ResignRequest, AuthStatusRequest,
           AuthUserGetRequest, AuthRoleGetRequest>(Level::kUser, kReads, rules);
  AddRules<LeaseGrantRequest, LeaseRevokeRequest>(Level::kUser, kChanges, rules);
  AddRules<AuthUserListRequest, AuthRoleListRequest>(Level::kMonitor, kReads, rules);
  AddRules<HashRequest, HashKVRequest, SnapshotRequest>(Level::kAdmin, kReads, rules);
  AddRules<DefragmentRequest, v1::LoadRequest>(Level::kAdmin, kChanges, rules);
  return rules;
}

Rule RuleOf(const google::protobuf::Descriptor* type) {
  static const Rules* rules = MakeRules();
  auto found = rules->find(type);
  return found != rules->end() ? found->second : Rule();
}

}  // namespace

Needed::Needed(std::string_view prefix, const google::protobuf::Descriptor* type)
    : prefix_(prefix) {
  constexpr std::string_view kSuffix = "Request";
  Rule rule = RuleOf(type);
  need_.action = type->full_name();
  if (need_.action.ends_with(kSuffix)) need_.action.remove_suffix(kSuffix.size());
  need_.level = rule.level;
  need_.changes = rule.changes;
  if (type == pb::LeaseKeepAliveRequest::descriptor()) need_.lease_use = acl::LeaseUse::kKeepAlive;
}

Needed::Needed(std::string_view prefix, const Message& request)
    : Needed(prefix, request.GetDescriptor()) {
  Rule rule = RuleOf(request.GetDescriptor());
  if (rule.add != nullptr) rule.add(request, this);
}

void Needed::Add(Right right, std::string_view key, std::string_view range_end) {
  const KeyRange& range = ranges_.emplace_front(StoredRange(prefix_, key, range_end));
  need_.changes = need_.changes || right == Right::kWrite;
  if (range_end.empty()) {
    need_.uses.push_back({right, acl::Use::Shape::kKey, range.start});
  } else {
    need_.uses.push_back({right, acl::Use::Shape::kRange, range.start, range.end});
  }
}

void Needed::AddMaintenance(Right right) {
  need_.level = prefix_ == kEtcdPrefix ? Level::kAdmin : Level::kUser;
  if (need_.level == Level::kUser) Add(right, "", kToLastKey);
}

bool MayUseSomeKeys(const service::Peer& peer, const std::string& prefix) {
  if (peer.rights == nullptr || peer.rights->admin()) return true;
  KeyRange keys{prefix, PrefixEnd(prefix)};
  auto overlaps = [&keys](const KeyRange& granted) { return granted.Overlaps(keys); };
  return std::ranges::any_of(peer.rights->ranges(Right::kRead), overlaps) ||
         std::ranges::any_of(peer.rights->ranges(Right::kWrite), overlaps);
}

bool MayUseAllKeys(const service::Peer& peer, std::string_view prefix, Right right) {
  return peer.rights == nullptr ||
         peer.rights
             ->Check({.level = Level::kUser, .uses = {{right, acl::Use::Shape::kPrefix, prefix}}})
             .ok();
}

absl::Status ToAuthError(const absl::Status& verdict, const service::Peer& peer) {
  if (absl::IsPermissionDenied(verdict)) return PermissionDenied();
  if (absl::IsResourceExhausted(verdict)) return Exhausted("too many requests");
  // Clients log in again on these two.
  if (absl::IsUnauthenticated(verdict) && peer.tls) {
    if (!peer.token.empty()) return Refusal(verdict.code(), "invalid auth token");
    return peer.certified.empty() ? Invalid("user name is empty") : PermissionDenied();
  }
  return verdict;
}

}  // namespace kvd::etcd
