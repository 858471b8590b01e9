// status, health, member.
#include <algorithm>
#include <future>

#include "absl/strings/str_cat.h"
#include "client/kvctl/common/ask_stores.h"
#include "client/kvctl/common/context.h"
#include "client/kvctl/common/probe.h"
#include "client/kvctl/text/cluster/cluster_text.h"
#include "client/kvctl/text/cluster/health_text.h"
#include "client/kvctl/text/format.h"
#include "client/lib/connection/any_store.h"
#include "kvd/v1/backups.grpc.pb.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::kvctl {
namespace {

// A store asks the others for so long at most.
constexpr std::chrono::milliseconds kHealthTakes(6'000);

absl::StatusOr<v1::ListTroublesResponse> Troubles(const Context& context) {
  client::AnyStore stores = context.stores();
  return stores.Call(&v1::Cluster::Stub::ListTroubles, v1::ListTroublesRequest(),
                     {.takes = kHealthTakes});
}

// Adds the stores that this client can't connect to because of TLS. The stores can't detect that
// if they trust a CA that the client does not.
void AddTlsMismatches(const Context& context, const v1::MembersResponse& members,
                      const StoreAnswers& answers, v1::ListTroublesResponse* out) {
  using Trouble = v1::ListTroublesResponse::Trouble;
  constexpr char kName[] = "certificate-mismatch";
  if (context.tls_dir.empty()) return;
  for (const auto& store : members.stores()) {
    const absl::Status& status = answers.at(store.store_id()).status();
    bool listed = std::any_of(out->troubles().begin(), out->troubles().end(), [&](const auto& t) {
      return t.name() == kName && t.store_id() == store.store_id();
    });
    if (listed || !absl::IsUnavailable(status) || IsRefusal(status)) continue;
    std::string cause = FindTlsMismatch(store.address(), context.tls_dir);
    if (cause.empty()) continue;
    Trouble* trouble = out->add_troubles();
    trouble->set_name(kName);
    trouble->set_severity(Trouble::WARNING);
    trouble->set_store_id(store.store_id());
    trouble->set_what(ToUtf8(absl::StrCat("store ", store.store_id(), ": ", cause)));
    trouble->set_meaning(
        "Clients with this --tls-dir cannot connect to the store. Append the store's CA to their "
        "ca.crt, or give the store a certificate and a ca.crt that match theirs.");
    trouble->set_command("kvctl cert issue --help");
  }
  std::stable_sort(out->mutable_troubles()->begin(), out->mutable_troubles()->end(),
                   [](const Trouble& a, const Trouble& b) { return a.severity() > b.severity(); });
}

// The exit code: 0 healthy, 1 in trouble. Without an answer the command fails.
int ShowHealth(const Context& context) {
  auto told = Troubles(context);
  if (absl::IsUnimplemented(told.status())) {
    throw Failure{
        absl::UnimplementedError("the store runs an older kvd, which does not report health; "
                                 "select a newer store with --connect, or use kvctl status")};
  }
  v1::ListTroublesResponse troubles = OrFail(std::move(told));
  if (!context.tls_dir.empty()) {
    auto members = context.cluster().Members();
    if (members.ok()) AddTlsMismatches(context, *members, AskStatus(context, *members), &troubles);
  }
  v1::ListSchedulesResponse schedules;
  if (troubles.whole() && troubles.has_last_backup() && !context.json())
    schedules = context.stores().Call(&v1::Backups::Stub::ListSchedules, {}).value_or(schedules);
  std::string text = context.json() ? HealthJson(troubles) : HealthText(troubles, schedules);
  std::cout << text << std::flush;
  std::string note = context.json() ? "" : context.ConnectNote(text);
  if (!note.empty()) std::cerr << "kvctl: " << note << "\n";
  return IsHealthy(troubles) ? 0 : kInTrouble;
}

// The exit code: that of health. Stores of an older version tell no troubles: then a store that is
// down, damaged or rebuilding is one.
int ShowStatus(Context& context) {
  v1::MembersResponse members = OrFail(context.cluster().Members());
  // A store that hangs costs both the same time.
  auto told = std::async(std::launch::async, [&context] { return Troubles(context); });
  StoreAnswers answers = AskStatus(context, members);
  for (const auto& [store, answer] : answers) {
    if (absl::IsPermissionDenied(answer.status())) throw Failure{answer.status()};
  }
  std::cout << StatusText(members, answers, context.json()) << std::flush;
  for (const auto& [store, answer] : answers) {
    if (!context.json() && IsRefusal(answer.status()))
      std::cerr << "kvctl: store " << store << ": "
                << Escape(std::string(answer.status().message())) << "\n";
  }
  auto troubles = told.get();
  if (troubles.ok()) AddTlsMismatches(context, members, answers, &*troubles);
  bool healthy = troubles.ok() ? IsHealthy(*troubles)
                               : absl::IsUnimplemented(troubles.status()) && AllUp(answers);
  if (healthy) return 0;
  std::cout.flush();
  if (!context.json()) std::cerr << "kvctl: the cluster has health problems; see kvctl health\n";
  return kInTrouble;
}

void ShowGroup(const Context& context, const v1::GroupStatus& group) {
  std::cout << GroupText(group, context.json());
}

void AddChange(CLI::App* member, Context& context, const char* name, const char* help,
               v1::ChangeMembershipRequest::Change change) {
  auto store = std::make_shared<uint64_t>();
  CLI::App* command = member->add_subcommand(name, help);
  auto group = std::make_shared<uint64_t>(0);
  command->add_option("store", *store, "Store id, as kvctl status shows it")->required();
  command->add_option("--group", *group, "Group id (default: the group of the first key)");
  command->callback([&context, store, group, change] {
    v1::ChangeMembershipRequest request;
    request.set_change(change);
    request.set_group_id(*group);
    request.set_store_id(*store);
    (void)OrFail(context.cluster().Change(request));
    ShowGroup(context, OrFail(context.cluster().Group(*group)));
  });
}

}  // namespace

void AddClusterCommands(CLI::App& app, Context& context, int* exit_code) {
  app.add_subcommand("status", "Show all stores; exit code 1 if the cluster is unhealthy")
      ->callback([&context, exit_code] { *exit_code = ShowStatus(context); });
  app.add_subcommand("health", "Show health problems, with their meaning and remedy")
      ->callback([&context, exit_code] { *exit_code = ShowHealth(context); });
  CLI::App* member = app.add_subcommand("member", "Show and change the replicas of a group");
  member->require_subcommand(1);
  auto listed = std::make_shared<uint64_t>(0);
  CLI::App* list = member->add_subcommand("list", "Show a group's replicas");
  list->add_option("--group", *listed, "Group id (default: the group of the first key)");
  list->callback(
      [&context, listed] { ShowGroup(context, OrFail(context.cluster().Group(*listed))); });
  AddChange(member, context, "add", "Add a replica on a store, which votes once it has caught up",
            v1::ChangeMembershipRequest::ADD);
  AddChange(member, context, "remove", "Remove a store's replica",
            v1::ChangeMembershipRequest::REMOVE);
  auto ids = std::make_shared<std::pair<uint64_t, uint64_t>>();
  CLI::App* replace =
      member->add_subcommand("replace", "Replace the replica on OLD with one on NEW, in one step");
  replace->add_option("old", ids->first, "Store id to remove")->required();
  replace->add_option("new", ids->second, "Store id to make a voter")->required();
  auto replaced = std::make_shared<uint64_t>(0);
  replace->add_option("--group", *replaced, "Group id (default: the group of the first key)");
  replace->callback([&context, ids, replaced] {
    v1::ChangeMembershipRequest request;
    request.set_group_id(*replaced);
    request.set_change(v1::ChangeMembershipRequest::REPLACE);
    request.set_store_id(ids->second);
    request.set_replaced_store_id(ids->first);
    (void)OrFail(context.cluster().Change(request));
    ShowGroup(context, OrFail(context.cluster().Group(*replaced)));
  });
  auto target = std::make_shared<uint64_t>(0);
  CLI::App* transfer = member->add_subcommand("transfer", "Transfer leadership to a store");
  transfer->add_option("store", *target, "Store id (default: the most up-to-date voter)");
  auto led = std::make_shared<uint64_t>(0);
  transfer->add_option("--group", *led, "Group id (default: the group of the first key)");
  transfer->callback([&context, target, led] {
    v1::TransferLeadershipRequest request;
    request.set_group_id(*led);
    request.set_store_id(*target);
    auto response = OrFail(context.cluster().Transfer(request));
    if (context.json()) {
      std::cout << "{\"leader_store_id\": " << response.store_id() << "}\n";
    } else {
      std::cout << "OK store " << response.store_id() << " leads\n";
    }
  });
}

}  // namespace kvd::kvctl
