#include "server/etcd/api/rights.h"

#include <map>

#include "etcd/auth.pb.h"
#include "etcd/cluster.pb.h"
#include "etcd/election.pb.h"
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
  if (r.action() != pb::AlarmRequest::GET) n->need().level = Level::kAdmin;
}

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
  AddRules<AuthenticateRequest>(Level::kAnybody, kReads, rules);
  AddRules<RangeRequest, PutRequest, DeleteRangeRequest, TxnRequest, CompactionRequest,
           WatchCreateRequest, WatchProgressRequest, LeaseKeepAliveRequest, LeaseTimeToLiveRequest,
           LeaseLeasesRequest, MemberListRequest, StatusRequest, AlarmRequest,
           v3lockpb::LockRequest, v3lockpb::UnlockRequest, CampaignRequest, LeaderRequest,
           ProclaimRequest, ResignRequest, AuthUserGetRequest, AuthRoleGetRequest>(Level::kUser,
                                                                                   kReads, rules);
  AddRules<LeaseGrantRequest, LeaseRevokeRequest>(Level::kUser, kChanges, rules);
  AddRules<HashRequest, HashKVRequest, SnapshotRequest, AuthUserListRequest, AuthRoleListRequest>(
      Level::kAdmin, kReads, rules);
  return rules;
}

Rule RuleOf(const google::protobuf::Descriptor* type) {
  static const Rules* rules = MakeRules();
  auto found = rules->find(type);
  return found != rules->end() ? found->second : Rule();
}

}  // namespace

Needed::Needed(const google::protobuf::Descriptor* type) {
  constexpr std::string_view kSuffix = "Request";
  Rule rule = RuleOf(type);
  need_.action = type->full_name();
  if (need_.action.ends_with(kSuffix)) need_.action.remove_suffix(kSuffix.size());
  need_.level = rule.level;
  need_.changes = rule.changes;
}

Needed::Needed(const Message& request) : Needed(request.GetDescriptor()) {
  Rule rule = RuleOf(request.GetDescriptor());
  if (rule.add != nullptr) rule.add(request, this);
}

void Needed::Add(Right right, std::string_view key, std::string_view range_end) {
  const KeyRange& range = ranges_.emplace_front(StoredRange(key, range_end));
  need_.changes = need_.changes || right == Right::kWrite;
  if (range_end.empty()) {
    need_.uses.push_back({right, acl::Use::Shape::kKey, range.start});
  } else {
    need_.uses.push_back({right, acl::Use::Shape::kRange, range.start, range.end});
  }
}

bool MayUseAllKeys(const service::Peer& peer, Right right) {
  return peer.rights == nullptr ||
         peer.rights
             ->Check(
                 {.level = Level::kUser, .uses = {{right, acl::Use::Shape::kPrefix, kEtcdPrefix}}})
             .ok();
}

absl::Status ToAuthError(const absl::Status& verdict, const service::Peer& peer) {
  if (absl::IsPermissionDenied(verdict)) return Refusal(verdict.code(), "permission denied");
  if (absl::IsResourceExhausted(verdict)) return Exhausted("too many requests");
  // Clients log in again on these two.
  if (absl::IsUnauthenticated(verdict) && peer.tls) {
    if (!peer.token.empty()) return Refusal(verdict.code(), "invalid auth token");
    return peer.certified.empty()
               ? Invalid("user name is empty")
               : Refusal(absl::StatusCode::kPermissionDenied, "permission denied");
  }
  return verdict;
}

}  // namespace kvd::etcd
