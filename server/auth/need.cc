#include "server/auth/need.h"

#include <algorithm>

#include "absl/container/flat_hash_map.h"
#include "kvd/internal/v1/backup_tasks.pb.h"
#include "kvd/methods.h"
#include "kvd/v1/access.pb.h"
#include "kvd/v1/backups.pb.h"
#include "kvd/v1/bulk.pb.h"
#include "kvd/v1/cluster.pb.h"
#include "kvd/v1/controller.pb.h"
#include "kvd/v1/jobs.pb.h"
#include "kvd/v1/kv.pb.h"
#include "kvd/v1/monitor.pb.h"
#include "kvd/v1/standby.pb.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/change_point.h"
#include "server/auth/recipe_need.h"

namespace kvd::acl {
namespace {

using acl::Add;
using google::protobuf::Message;
using google::protobuf::RepeatedPtrField;

void AddKey(Right right, const std::string& key, Need* need) {
  need->uses.push_back({right, Use::Shape::kKey, key});
}

void AddRange(Right right, const v1::KeyRange& range, Need* need) {
  need->uses.push_back({right, Use::Shape::kRange, range.start(), range.end()});
}

void Add(const RepeatedPtrField<v1::Condition>& conditions, Need* need) {
  for (const v1::Condition& c : conditions) {
    Use::Shape shape = c.has_unchanged() ? Use::Shape::kRange : Use::Shape::kKey;
    need->uses.push_back({Right::kRead, shape, c.key(), c.unchanged().end()});
  }
}

void AddAttached(uint64_t lease, Need* need) {
  if (lease != 0) need->leases.push_back(lease);
}

void Add(const v1::PutRequest& request, Need* need) { AddAttached(request.lease_id(), need); }

// The answer to an increment tells the value.
void Add(const RepeatedPtrField<v1::BatchOperation>& operations, Need* need) {
  for (const v1::BatchOperation& operation : operations) {
    const Use::Shape shape = operation.has_ordered_put() ? Use::Shape::kPrefix : Use::Shape::kKey;
    need->uses.push_back({Right::kWrite, shape, operation.key()});
    if (operation.has_increment() || operation.has_expiring_increment())
      AddKey(Right::kRead, operation.key(), need);
    AddAttached(operation.put().lease_id(), need);
  }
  std::sort(need->leases.begin(), need->leases.end());
  need->leases.erase(std::unique(need->leases.begin(), need->leases.end()), need->leases.end());
}

void Add(const v1::GetRequest& request, Need* need) {
  if (!request.token_only()) AddKey(Right::kRead, request.key(), need);
}

void Add(const v1::MultiGetRequest& request, Need* need) {
  for (const std::string& key : request.keys()) AddKey(Right::kRead, key, need);
  if (!request.turn_key().empty()) AddKey(Right::kRead, request.turn_key(), need);
}

// The prefix replaces the range, which may be open.
void Add(const v1::ScanRequest& request, Need* need) {
  if (!request.prefix().empty())
    need->uses = {{Right::kRead, Use::Shape::kPrefix, request.prefix()}};
}

void Add(const v1::IncrementRequest& request, Need* need) {
  AddKey(Right::kRead, request.key(), need);
}

void Add(const v1::BatchRequest& request, Need* need) {
  Add(request.operations(), need);
  Add(request.otherwise(), need);
}

void Add(const v1::TxnRequest& request, Need* need) {
  Add(request.success(), need);
  Add(request.failure(), need);
  Add(request.compare(), need);
  for (const std::string& key : request.gets()) AddKey(Right::kRead, key, need);
}

LeaseUse LeaseUseOf(const v1::LeaseRequest& request) {
  switch (request.action()) {
    case v1::LeaseRequest::GRANT: return LeaseUse::kGrant;
    case v1::LeaseRequest::KEEP_ALIVE: return LeaseUse::kKeepAlive;
    case v1::LeaseRequest::REVOKE: return LeaseUse::kRevoke;
    default: return request.keys() ? LeaseUse::kShowKeys : LeaseUse::kShow;
  }
}

void Add(const v1::LeaseRequest& request, Need* need) {
  bool revokes = request.action() == v1::LeaseRequest::REVOKE;
  bool grants = request.action() == v1::LeaseRequest::GRANT;
  need->changes = revokes || grants;
  need->has_effect = request.action() != v1::LeaseRequest::SHOW;
  if (need->changes) need->action = revokes ? "RevokeLease" : "GrantLease";
  if (request.action() == v1::LeaseRequest::SHOW && request.lease_ids().empty())
    need->level = Level::kAdmin;
  if (request.has_restore()) need->level = Level::kAdmin;
  if ((revokes || request.keys()) && request.lease_ids_size() != 1) need->level = Level::kAdmin;
  need->leases.assign(request.lease_ids().begin(), request.lease_ids().end());
  need->lease_use = LeaseUseOf(request);
}

void Add(const v1::PinRequest& request, Need* need) {
  need->changes = !request.name().empty() || request.history().mark() != 0 ||
                  request.backup().state() == v1::BackupReport::DISMISSED;
  if (need->changes || request.backup().state() != v1::BackupReport::STATE_UNSPECIFIED)
    need->level = Level::kAdmin;
}

void Add(const v1::ShowAccessRequest& request, Need* need) {
  if (request.password_hashes()) need->level = Level::kAdmin;
}

void Add(const v1::WatchRequest& request, Need* need) {
  std::optional<watch::ChangePoint> resume = watch::DecodeChangePoint(request.resume());
  need->reads_at = resume ? resume->at.value() : request.after();
}

// Only the controller writes and prunes chains.
void Add(const internal::v1::BackupTask& task, Need* need) {
  need->changes = task.has_prepare() || task.has_put() || task.has_erase();
  if (task.has_copy() || task.has_commit() || task.has_save_hashes() || task.has_prune() ||
      task.has_load() || task.has_pull() || task.has_fetch() || task.has_scan())
    need->level = Level::kStore;
}

void Add(const internal::v1::RestoreRequest& request, Need* need) {
  need->changes = request.has_start() || request.has_cancel();
}

// Stores collect shares every few seconds, which must not fill the audit log.
void Add(const v1::GetLoadRequest& request, Need* need) {
  if (request.source() != v1::GetLoadRequest::CLUSTER) need->level = Level::kStore;
}

void Add(const v1::ListReplicasRequest& request, Need* need) {
  if (request.own()) need->level = Level::kStore;
}

void Add(const v1::ListClientsRequest& request, Need* need) { need->forwarded = request.own(); }
void Add(const v1::DisconnectRequest& request, Need* need) { need->forwarded = request.own(); }

// The controller restricts the later calls of a change to the user who began it.
void Add(const v1::BeginChangeRequest& request, Need* need) {
  for (const v1::ChangeRange& range : request.ranges())
    AddRange(Right::kWrite, range.range(), need);
}

void Add(const v1::JobSpec& spec, Need* need) {
  need->reads_at = spec.timestamp();
  for (Right right : {Right::kJob, Right::kRead}) {
    // A query scans only its inputs (jobs::ValidateGraph), and SELECT 1 has none.
    if (spec.inputs().empty() && !spec.has_query())
      need->uses.push_back({right, Use::Shape::kPrefix, ""});
    for (const v1::JobInput& input : spec.inputs()) {
      if (input.has_range()) {
        AddRange(right, input.range(), need);
      } else {
        need->uses.push_back({right, Use::Shape::kPrefix, input.prefix()});
      }
    }
  }
  const v1::JobOutput& output = spec.output();
  bool keys = output.kind() == v1::JobOutput::REPLACE || output.kind() == v1::JobOutput::MERGE;
  if (!keys && output.prefix().empty()) return;
  for (Right right : {Right::kJob, Right::kWrite})
    need->uses.push_back({right, Use::Shape::kPrefix, output.prefix()});
}

// Fields that mean the same in all requests, and then those of this one.
template <class Request>
void AddFields(const Message& message, Need* need) {
  const auto& request = static_cast<const Request&>(message);
  if constexpr (requires { request.conditions(); }) {
    if constexpr (requires { request.key(); }) AddKey(Right::kWrite, request.key(), need);
    Add(request.conditions(), need);
  }
  if constexpr (requires { request.range(); })
    AddRange(need->changes ? Right::kWrite : Right::kRead, request.range(), need);
  if constexpr (requires { request.read().timestamp(); })
    need->reads_at = request.read().timestamp();
  if constexpr (requires { request.spec(); }) Add(request.spec(), need);
  if constexpr (requires { request.job_id(); }) {
    need->job = request.job_id();
    if (need->job == 0) need->level = Level::kAdmin;
  }
  if constexpr (requires { Add(request, need); }) Add(request, need);
  if constexpr (requires { request.own_keys(); }) {
    if (request.own_keys()) need->level = Level::kAdmin;
  }
  if constexpr (std::is_same_v<std::decay_t<decltype(request)>, v1::ScanRequest>) {
    if (request.discarded()) need->level = Level::kAdmin;
  }
  if constexpr (requires { request.header(); }) need->forwarded = request.header().forwarded();
  if constexpr (requires { request.forwarded(); }) need->forwarded = request.forwarded();
  // A forwarded request may reach the stores' own keys.
  if (need->forwarded) need->level = Level::kStore;
}

// The words of the declarations beside the RPCs.
enum class Permission : uint8_t { kAnybody, kUser, kKeys, kMonitor, kAdmin, kStore };
enum class Audit : uint8_t { kRead, kEffect, kChange };

struct Row {
  Level level;
  Audit audit;
  void (*add)(const Message&, Need*);
};
using Table = absl::flat_hash_map<const google::protobuf::Descriptor*, Row>;

template <class Request>
concept HasCheckedKeys = requires(const Request& request) {
  request.conditions();
}
|| requires(const Request& request) { request.range(); }
|| requires(const Request& request) { request.spec(); }
|| requires(const Request& request) { request.job_id(); }
|| requires(const Request& request, Need* need) { Add(request, need); };

template <class Request, Permission kPermission>
void AddRow(Audit audit, Table* table) {
  static_assert(kPermission != Permission::kKeys || HasCheckedKeys<Request>,
                "nothing checks the keys of this request: write an overload of Add");
  constexpr Level kLevels[] = {Level::kAnybody, Level::kUser,  Level::kUser,
                               Level::kMonitor, Level::kAdmin, Level::kStore};
  table->emplace(Request::descriptor(),
                 Row{kLevels[static_cast<size_t>(kPermission)], audit, AddFields<Request>});
}

Table* MakeTable() {
  auto* table = new Table;
#define KVD_ROW(Request, permission, audit) \
  AddRow<Request, Permission::permission>(Audit::audit, table);
  KVD_REQUESTS(KVD_ROW)
  KVD_ROW(v1::JobSpec, kKeys, kRead)
#undef KVD_ROW
  return table;
}

}  // namespace

Need NeedOf(const Message& request) {
  static const Table* table = MakeTable();
  constexpr std::string_view kSuffix = "Request";
  const auto* type = request.GetDescriptor();
  Need need;
  need.action = type->name();
  if (need.action.ends_with(kSuffix)) need.action.remove_suffix(kSuffix.size());
  auto row = table->find(type);
  if (row == table->end()) return need;
  need.level = row->second.level;
  need.changes = row->second.audit == Audit::kChange;
  need.has_effect = row->second.audit == Audit::kEffect;
  row->second.add(request, &need);
  return need;
}

}  // namespace kvd::acl
