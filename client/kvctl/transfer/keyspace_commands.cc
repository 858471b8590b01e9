// etcd keyspace.
#include <iostream>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "client/kvctl/common/context.h"
#include "client/kvctl/common/dry_run.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/message_json.h"
#include "client/kvctl/transfer/affected_objects.h"
#include "client/kvctl/transfer/restore_checks.h"
#include "client/tools/etcd_import/keyspaces.h"
#include "kvd/v1/cluster.grpc.pb.h"
#include "kvd/v1/controller.grpc.pb.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/units/duration.h"
#include "proto/foundation/units/size.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::kvctl {
namespace {

using KeyspaceChange = v1::ChangeEtcdKeyspaceRequest;

void WarnOfPorts(const etcd_import::KeyspaceEntry& entry) {
  for (const std::string& error : entry.port_errors())
    std::cerr << "kvctl: warning: keyspace " << entry.keyspace().name() << ": " << error << "\n";
}

std::string CompactionText(const v1::EtcdCompaction& rule) {
  if (rule.seconds() != 0) return absl::FormatDuration(absl::Seconds(rule.seconds()));
  if (rule.revisions() != 0) return absl::StrCat(rule.revisions(), "rev");
  return rule.rule_case() == rule.RULE_NOT_SET ? "default" : "off";
}

v1::EtcdCompaction ParseCompaction(const std::string& text) {
  v1::EtcdCompaction rule;
  absl::string_view digits = text;
  bool revisions = absl::ConsumeSuffix(&digits, "rev") || absl::ConsumeSuffix(&digits, "revisions");
  uint64_t number = 0;
  if (text == "off" || text == "0") {
    rule.set_seconds(0);
  } else if (revisions && absl::SimpleAtoi(digits, &number)) {
    rule.set_revisions(number);
  } else if (text != "default") {
    auto period = units::ParseDuration("--compaction", text,
                                       {.min = absl::Seconds(1), .max = absl::Hours(24 * 365)});
    if (!period.ok()) {
      throw Failure{absl::InvalidArgumentError(
          absl::StrCat(period.status().message(),
                       "; the other values are revisions such as 1000rev, off and default"))};
    }
    rule.set_seconds(
        static_cast<uint64_t>(absl::ToInt64Seconds(absl::Ceil(*period, absl::Seconds(1)))));
  }
  return rule;
}

void ShowKeyspaces(const Context& context) {
  auto list = OrFail(context.stores().Call(&v1::Controller::Stub::ListEtcdKeyspaces, {}));
  auto number = [](auto value) { return value == 0 ? "-" : absl::StrCat(value); };
  std::vector<std::vector<std::string>> rows = {{"NAME", "STATE", "PORT", "SIZE", "QUOTA",
                                                 "REVISION", "GROUP", "LEADER", "PREFIX",
                                                 "COMPACTION"}};
  for (const auto& entry : list.keyspaces()) {
    const v1::EtcdKeyspace& k = entry.keyspace();
    rows.push_back({k.name(), entry.state(),
                    k.port_offset() != 0 ? absl::StrCat("+", k.port_offset()) : number(k.port()),
                    entry.leader_store_id() == 0 ? "-" : HumanBytes(entry.bytes()),
                    k.quota_bytes() == 0 ? "-" : HumanBytes(k.quota_bytes()),
                    number(entry.revision()), number(k.group_id()), number(entry.leader_store_id()),
                    entry.prefix(), CompactionText(k.compaction())});
    WarnOfPorts(entry);
  }
  std::cout << (context.json() ? ToPlainJson(list) + "\n" : Table(rows));
}

void RunKeyspaceChange(const Context& context, const KeyspaceChange& change) {
  OrFail(CheckKeyspaceName(change.name()));
  client::AnyStore stores = context.stores();
  etcd_import::KeyspaceEntry entry = OrFail(etcd_import::ChangeKeyspace(&stores, change));
  // An older store ignores the field.
  if (change.compaction().rule_case() != v1::EtcdCompaction::RULE_NOT_SET &&
      !entry.keyspace().has_compaction())
    throw Failure{
        absl::FailedPreconditionError("--compaction was not applied: it needs cluster version 18")};
  std::cout << (context.json() ? ToPlainJson(entry) : "OK") << "\n";
  WarnOfPorts(entry);
  if (!entry.port_errors().empty() && change.port() != 0)
    std::cerr << "kvctl: stores that share an IP address need --port-offset instead of --port\n";
  if (!OrFail(etcd_import::ListKeyspaces(&stores)).contains(kDefaultKeyspace))
    std::cerr << "kvctl: warning: no store serves etcd's API: start them with --etcd-listen\n";
}

// From cluster version 15 the stores hide that history from the new keyspace's users.
void RefuseRetainedHistory(const Context& context, const std::string& name) {
  client::AnyStore stores = context.stores();
  if (OrFail(stores.Call(&v1::Cluster::Stub::Status, {})).cluster_version() >=
      kKeyspaceReuseClusterVersion)
    return;
  auto list = OrFail(etcd_import::ListKeyspaces(&stores));
  if (!list.contains(name) || !list.at(name).keyspace().deleted()) return;
  throw Failure{absl::FailedPreconditionError(
      "the history of the deleted keyspace " + name +
      " is still retained, and users of the new one could read it: choose another name, wait until "
      "it is no longer listed, or add --inherit-history")};
}

void AddDefineKeyspace(CLI::App* command, const Context& context, KeyspaceChange::Action action) {
  auto change = std::make_shared<KeyspaceChange>();
  change->set_action(action);
  command->add_option("name", *change->mutable_name(), "Lower-case letters, digits and hyphens")
      ->required();
  auto size = std::make_shared<std::string>();
  auto* quota = command->add_option(
      "--quota", *size,
      "Limit on keys and uncompacted history, such as 50GiB (at least 1MiB; 0: none)");
  auto* port = command->add_option_function<uint32_t>(
      "--port", [change](uint32_t n) { change->set_port(n); },
      "Its port on every store with --etcd-listen (0: none)");
  auto* offset = command
                     ->add_option_function<uint32_t>(
                         "--port-offset", [change](uint32_t n) { change->set_port_offset(n); },
                         "Its port is this much above each store's --etcd-listen port")
                     ->excludes(port);
  auto rule = std::make_shared<std::string>();
  auto* compaction = command->add_option("--compaction", *rule,
                                         "History that automatic compaction retains: such as 1h or "
                                         "1000rev; off; default: the stores' flags");
  CLI::Option* inherit = nullptr;
  if (action == KeyspaceChange::CREATE) {
    inherit =
        command->add_flag("--inherit-history")
            ->description(
                "Below cluster version 15: reuse a deleted keyspace's name, exposing its history");
  }
  command->callback([&context, change, size, quota, port, offset, rule, compaction, inherit] {
    if (*compaction) *change->mutable_compaction() = ParseCompaction(*rule);
    if (inherit != nullptr && !*inherit) RefuseRetainedHistory(context, change->name());
    if (*quota) change->set_quota_bytes(OrFail(units::ParseSize("--quota", *size)));
    if (change->action() == KeyspaceChange::UPDATE && !*quota && !*port && !*offset && !*compaction)
      throw Failure{
          absl::InvalidArgumentError("specify --quota, --compaction, --port or --port-offset")};
    RunKeyspaceChange(context, *change);
  });
}

void AddDeleteKeyspace(CLI::App* command, Context& context) {
  auto change = std::make_shared<KeyspaceChange>();
  change->set_action(KeyspaceChange::DELETE);
  command->add_option("name", *change->mutable_name(), "The keyspace")->required();
  auto* yes = command->add_flag("--yes")->description("Confirm the deletion");
  auto* dry_run = command->add_flag("--dry-run")->description("Count the keys; change nothing");
  command->callback([&context, change, yes, dry_run] {
    OrFail(CheckKeyspaceName(change->name()));
    KeyRange keys = EtcdRangeOf(change->name());
    if (*dry_run) {
      client::AnyStore stores = context.stores();
      OrFail(etcd_import::CheckKeyspaceExists(&stores, change->name()));
      return ShowDryRun(context,
                        {{"deleted", OrFail(CountKeysIn(OrFail(context.client()), keys))}});
    }
    if (!*yes) {
      throw Failure{absl::FailedPreconditionError("this deletes all keys and leases of keyspace " +
                                                  Printable(change->name()) +
                                                  ": confirm with --yes")};
    }
    AffectedObjects affected(context, keys);
    RunKeyspaceChange(context, *change);
    if (!affected.has_keyspace_keys()) return;
    std::cerr << "an undo needs kvctl etcd keyspace create " << change->name()
              << " first, with the port and quota that it had\n";
    affected.PrintKeyspaceUndoHint();
  });
}

}  // namespace

void AddKeyspaceCommands(CLI::App* etcd, Context& context) {
  CLI::App* group =
      etcd->add_subcommand("keyspace", "Manage keyspaces, each a separate etcd to its clients")
          ->require_subcommand(1);
  group->add_subcommand("list", "Show all keyspaces")->callback([&context] {
    ShowKeyspaces(context);
  });
  AddDefineKeyspace(group->add_subcommand("create", "Create a keyspace"), context,
                    KeyspaceChange::CREATE);
  AddDefineKeyspace(group->add_subcommand("set", "Change a keyspace's quota, compaction or port"),
                    context, KeyspaceChange::UPDATE);
  AddDeleteKeyspace(group->add_subcommand("delete", "Delete a keyspace with its keys and leases"),
                    context);
}

}  // namespace kvd::kvctl
