// The named etcd keyspaces on the controller's leader: their state, and operators' changes.
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "proto/types/error.h"
#include "server/controller/cluster/controller_desk.h"
#include "server/controller/cluster/controller_role.h"
#include "server/controller/cluster/routing_answer.h"
#include "shardctrler/scheduler/etcd_group.h"

namespace kvd::node {
namespace {

using KeyspaceAction = shardctrler::KeyspaceChange::Action;
using ListedKeyspace = v1::ListEtcdKeyspacesResponse::Entry;

// 0 if the address or URL does not end with a port.
uint32_t PortIn(const std::string& address) {
  uint32_t port = 0;
  return absl::SimpleAtoi(address.substr(address.rfind(':') + 1), &port) ? port : 0;
}

// The keyspace or API that listens on this port of the store; empty if there is none.
std::string UserOfPort(const shardctrler::State& state, const shardctrler::Store& store,
                       uint32_t port, const std::string& except) {
  uint32_t base = PortIn(store.Label(std::string(kEtcdUrlLabel)));
  if (port == PortIn(store.address)) return "kvd's own API";
  if (port == base) return "keyspace default";
  for (const auto& [name, other] : state.keyspaces()) {
    if (base != 0 && name != except && !other.spec.deleted && other.spec.PortFor(base) == port)
      return "keyspace " + name;
  }
  return "";
}

// Finds the conflicts that the stores' records show. A store reports others when it cannot listen.
absl::Status CheckKeyspacePort(const shardctrler::State& state, const KeyspaceSpec& spec) {
  std::multimap<std::string, const shardctrler::Store*> by_host;
  for (const auto& [id, store] : state.stores()) {
    if (store.state != shardctrler::StoreState::kGone)
      by_host.emplace(store.address.substr(0, store.address.rfind(':')), &store);
  }
  for (const auto& [host, store] : by_host) {
    uint32_t base = PortIn(store->Label(std::string(kEtcdUrlLabel)));
    uint32_t port = spec.PortFor(base);
    if (base == 0 || port == 0) continue;
    std::string subject = absl::StrCat("port ", port, " of ", host);
    if (port > UINT16_MAX) return absl::InvalidArgumentError(subject + " is above 65535");
    for (auto [it, end] = by_host.equal_range(host); it != end; ++it) {
      std::string user = UserOfPort(state, *it->second, port, spec.name);
      if (!user.empty())
        return absl::InvalidArgumentError(absl::StrCat(subject, " is used by ", user));
    }
  }
  return absl::OkStatus();
}

// The users of a new keyspace can read from its creation on, so no earlier key may be left then.
absl::Status CheckNameIsFree(const ControllerRole& role, const shardctrler::KeyspaceRecord& known) {
  if (!known.spec.deleted || known.released || role.IsPurged(known.spec) ||
      role.state().identity().version < kKeyspaceReuseClusterVersion)
    return absl::OkStatus();
  return ConflictError("", absl::StrCat("the keys of the deleted keyspace ", known.spec.name,
                                        " are still being removed: try again"));
}

}  // namespace

void ControllerRole::TakeKeyspaces(const internal::v1::ReportRequest& report, Heard* heard) {
  heard->routing_version = report.routing().version();
  heard->keyspaces = report.keyspaces();
  for (const auto& [name, led] : report.keyspaces().led()) {
    const shardctrler::KeyspaceRecord* record = state().FindKeyspace(name);
    if (!led.expired() || record == nullptr || record->released ||
        record->spec.version != led.version())
      continue;
    Propose({.kind = shardctrler::CommandKind::kKeyspace,
             .keyspace = {KeyspaceAction::kRelease, record->spec}},
            [](const auto&) {});
  }
}

ListedKeyspace ControllerRole::Describe(const shardctrler::KeyspaceRecord& record) const {
  constexpr Duration kReportAgeMax = milliseconds(2500);
  const KeyspaceSpec& spec = record.spec;
  ListedKeyspace entry;
  *entry.mutable_keyspace() = KeyspaceMessage(record);
  entry.set_prefix(EtcdPrefixOf(spec.name));
  bool applied = record.released, known_everywhere = true, opened = false;
  for (const auto& [id, store] : state().stores()) {
    if (store.state == shardctrler::StoreState::kGone || SilenceOf(id) > kReportAgeMax) continue;
    auto heard = heard_.find(id);
    if (heard == heard_.end() || heard->second.routing_version < spec.version)
      known_everywhere = false;
    if (heard == heard_.end()) continue;
    const auto& errors = heard->second.keyspaces.port_errors();
    if (auto error = errors.find(spec.name); error != errors.end())
      entry.add_port_errors(absl::StrCat("store ", id.value(), " ", error->second));
    auto led = heard->second.keyspaces.led().find(spec.name);
    if (led == heard->second.keyspaces.led().end()) continue;
    applied = applied || led->second.version() == spec.version;
    opened = opened || led->second.version() >= spec.id;
    entry.set_leader_store_id(id.value());
    entry.set_revision(led->second.revision());
    entry.set_bytes(led->second.bytes());
  }
  entry.set_in_effect(applied && known_everywhere);
  if (spec.deleted) {
    entry.set_state("deleted");
  } else if (opened) {
    entry.set_state(spec.IsFull(entry.bytes()) ? "full" : "serving");
  } else {
    entry.set_state(record.group && entry.leader_store_id() == 0 ? "unavailable" : "creating");
  }
  return entry;
}

bool ControllerRole::IsPurged(const KeyspaceSpec& spec) const {
  return std::ranges::any_of(heard_, [&](const auto& heard) {
    const auto& all = heard.second.keyspaces.led();
    auto led = all.find(spec.name);
    return led != all.end() && led->second.version() == spec.version &&
           led->second.purged_at() != 0 &&
           MillisOf(Timestamp(led->second.purged_at())) < loop_->WallMillis();
  });
}

v1::ListEtcdKeyspacesResponse ControllerRole::ListKeyspaces() const {
  v1::ListEtcdKeyspacesResponse list;
  if (state().settings()[shardctrler::Setting::kEtcdKeyspace] != 0)
    *list.add_keyspaces() = Describe({.group = state().etcd_group()});
  for (const auto& [name, record] : state().keyspaces()) *list.add_keyspaces() = Describe(record);
  return list;
}

absl::StatusOr<shardctrler::Command> ControllerDesk::ChangeKeyspace(
    const v1::ChangeEtcdKeyspaceRequest& request) const {
  using Request = v1::ChangeEtcdKeyspaceRequest;
  const shardctrler::State& state = role_->state();
  absl::Status supported = CheckClusterVersion("named keyspaces need", kKeyspacesClusterVersion,
                                               state.identity().version);
  if (request.has_compaction())
    supported.Update(CheckClusterVersion("a compaction rule needs", kQuotaClusterVersion,
                                         state.identity().version));
  if (!supported.ok()) return supported;
  shardctrler::KeyspaceChange change{
      .spec = {.name = request.name(),
               .quota_bytes = request.quota_bytes(),
               .port = request.port(),
               .port_offset = request.port_offset(),
               .compaction = KeyspaceCompaction::Of(request.compaction())},
      .sets_quota = request.has_quota_bytes(),
      .sets_port = request.listener_case() != Request::LISTENER_NOT_SET,
      .sets_compaction = request.has_compaction()};
  absl::Status valid = Validate(change);
  valid.Update(CheckKeyspacePort(state, change.spec));
  const shardctrler::KeyspaceRecord* known = state.FindKeyspace(request.name());
  switch (request.action()) {
    case Request::CREATE:
      valid.Update(known == nullptr ? shardctrler::CheckStoresForKeyspace(state, role_->ViewNow())
                                    : CheckNameIsFree(*role_, *known));
      break;
    case Request::UPDATE: change.action = KeyspaceAction::kUpdate; break;
    case Request::DELETE: change.action = KeyspaceAction::kDelete; break;
    default: return absl::InvalidArgumentError("action: must be CREATE, UPDATE or DELETE");
  }
  if (!valid.ok()) return valid;
  return shardctrler::Command{.kind = shardctrler::CommandKind::kKeyspace, .keyspace = change};
}

}  // namespace kvd::node
