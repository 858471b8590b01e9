// quota.
#include <iostream>

#include "client/kvctl/auth/access_change.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/message_json.h"
#include "proto/foundation/units/size.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/storage_quota.h"

namespace kvd::kvctl {
namespace {

std::string QuotasText(const v1::ListQuotasResponse& list) {
  std::vector<std::vector<std::string>> rows = {
      {"PREFIX", "STATE", "SIZE", "QUOTA", "HISTORY", "LAST-10M", "HISTORY-LIMIT", "UNMEASURED"}};
  for (const auto& entry : list.quotas()) {
    StorageQuota quota{entry.quota().prefix(), entry.quota().bytes(),
                       entry.quota().history_bytes()};
    bool of_keyspace = quota.bytes != 0 && quota.bytes == entry.keyspace_quota_bytes();
    bool measuring = !entry.complete() && entry.state() == "ok";
    rows.push_back(
        {"\"" + Escape(quota.prefix) + "\"", measuring ? "measuring" : entry.state(),
         HumanBytes(of_keyspace ? entry.keyspace_bytes() : entry.live_bytes()),
         quota.bytes == 0 ? "-" : HumanBytes(quota.bytes) + (of_keyspace ? " (keyspace)" : ""),
         HumanBytes(entry.history_bytes()), HumanBytes(entry.recent_history_bytes()),
         HumanBytes(quota.HistoryLimit()) + (quota.history_bytes == 0 ? " per 10m" : ""),
         entry.complete() ? HumanBytes(entry.unmeasured_bytes()) : "unknown"});
  }
  return Table(rows);
}

void AddSetQuota(CLI::App* command, const Context& context) {
  struct Args {
    std::string prefix, size, history;
  };
  auto args = std::make_shared<Args>();
  command->add_option("prefix", args->prefix, "Key prefix; \"\" for all keys")->required();
  auto* size = command->add_option(
      "size", args->size,
      "Limit on the current keys and values, such as 50GiB (at least 1MiB; 0: none)");
  auto* history = command->add_option(
      "--history", args->history,
      "Limit on the retained history (0, the default: 10 times the size within 10 minutes)");
  command->callback([&context, args, size, history] {
    if (!*size && !*history)
      throw Failure{absl::InvalidArgumentError("specify a size after the prefix, or --history")};
    if (args->history.ends_with('m')) {
      throw Failure{absl::InvalidArgumentError(
          "--history " + args->history + " looks like a duration: give a size, such as 10MB")};
    }
    v1::ChangeAccessRequest change;
    auto* quota = change.mutable_set_quota();
    quota->set_prefix(OrFail(context.Bytes(args->prefix)));
    if (*size) quota->set_bytes(OrFail(units::ParseSize("size", args->size)));
    if (*history) quota->set_history_bytes(OrFail(units::ParseSize("--history", args->history)));
    std::string keyspace(KeyspaceOfKey(quota->prefix()));
    if (quota->bytes() != 0 && quota->prefix() != kEtcdPrefix &&
        quota->prefix() == EtcdPrefixOf(keyspace)) {
      throw Failure{absl::InvalidArgumentError(
          "this is the prefix of an etcd keyspace: use kvctl etcd keyspace set " + keyspace +
          " --quota " + args->size)};
    }
    ChangeAccess(context, change);
  });
}

}  // namespace

void AddQuotaCommands(CLI::App& app, const Context& context) {
  CLI::App* group =
      app.add_subcommand("quota", "Limit the storage of key prefixes")->require_subcommand(1);
  group->add_subcommand("list", "Show quotas and their usage")->callback([&context] {
    auto list = OrFail(context.stores().Call(&v1::Access::Stub::ListQuotas, {},
                                             {.takes = std::chrono::seconds(5)}));
    std::cout << (context.json() ? ToPlainJson(list) + "\n" : QuotasText(list));
  });
  AddSetQuota(group->add_subcommand("set", "Add or change the quota of a prefix"), context);
  auto prefix = std::make_shared<std::string>();
  CLI::App* remove = group->add_subcommand("remove", "Remove the quota of a prefix");
  remove->add_option("prefix", *prefix, "As in quota list")->required();
  remove->callback([&context, prefix] {
    v1::ChangeAccessRequest change;
    change.set_remove_quota(OrFail(context.Bytes(*prefix)));
    ChangeAccess(context, change);
  });
}

}  // namespace kvd::kvctl
