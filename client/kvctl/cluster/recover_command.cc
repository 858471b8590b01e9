// recover: what is left of groups whose majority is gone, and bringing them back.
#include <algorithm>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/common/ask_stores.h"
#include "client/kvctl/common/controller_calls.h"
#include "client/kvctl/text/cluster/recover_plan.h"
#include "kvd/v1/standby.grpc.pb.h"
#include "proto/foundation/base/status_message.h"

namespace kvd::kvctl {
namespace {

constexpr auto kRecoverPoll = std::chrono::milliseconds(100);

// Groups of which no replica may be left are known to the controller alone. None if it is not
// there.
v1::ListGroupsResponse KnownGroups(const Context& context) {
  client::ControllerClient controller(context.answering(), std::chrono::milliseconds(500),
                                      context.security());
  return controller.Call(&ControllerStub::ListGroups, v1::ListGroupsRequest())
      .value_or(v1::ListGroupsResponse());
}

// Empty if the controller does not respond.
std::vector<uint64_t> StandbysAhead(const Context& context) {
  client::AnyStore stores(context.answering(), std::chrono::milliseconds(500), context.security());
  const v1::StandbyStatus status =
      stores.Call(&v1::Standby::Stub::GetStandby, {}).value_or(v1::StandbyStatus());
  return {status.standbys_ahead().begin(), status.standbys_ahead().end()};
}

// The whole map, all pages of one config.
std::vector<v1::RoutingResponse::Shard> AllShards(const Context& context) {
  std::vector<v1::RoutingResponse::Shard> shards;
  v1::QueryRequest request;
  do {
    v1::QueryResponse page = OrFail(ClientOf(context).Call(&ControllerStub::Query, request));
    shards.insert(shards.end(), page.shards().begin(), page.shards().end());
    request.set_config(page.config());
    request.set_next_key(page.next_key());
  } while (!request.next_key().empty());
  return shards;
}

RecoveryPlan Plan(Context& context) {
  v1::MembersResponse members = OrFail(context.cluster().Members());
  StoreAnswers answers = AskStatus(context, members);
  // The plan would count a store that refuses the caller as lost.
  for (const auto& [store, answer] : answers) {
    if (!IsRefusal(answer.status())) continue;
    throw Failure{WithPrefix(answer.status(), "store ", store, ": ")};
  }
  v1::ListGroupsResponse known = KnownGroups(context);
  std::set<uint64_t> groups;
  for (const auto& group : known.groups()) groups.insert(group.group().group_id());
  RecoveryPlan plan = PlanRecovery(members, answers, groups);
  bool all_lost = std::any_of(plan.lost.begin(), plan.lost.end(),
                              [](const LostGroup& l) { return l.survivors.empty(); });
  if (all_lost && !plan.ControllerLost()) AddRecords(known, AllShards(context), &plan);
  if (!plan.ControllerLost()) plan.ahead = StandbysAhead(context);
  return plan;
}

// What the controller has removed counts, though the survivor may not have heard of it yet.
void NoteRemoved(const Context& context, const LostGroup& lost, RecoveryPlan* plan) {
  bool all = std::all_of(lost.gone_stores.begin(), lost.gone_stores.end(),
                         [&](uint64_t store) { return plan->removed.contains(store); });
  if (all) return;
  v1::ListStoresRequest request;
  request.set_gone(true);
  auto listed = ClientOf(context).Call(&ControllerStub::ListStores, request);
  if (!listed.ok()) return;
  for (const auto& store : listed->stores()) {
    if (store.store().state() == v1::RoutingResponse::Store::GONE)
      plan->removed.insert(store.store().store_id());
  }
}

// A store that was just removed is known as such where it matters within a second.
void AwaitRemoved(Context& context, const LostGroup& lost, const std::string& address) {
  auto end = std::chrono::steady_clock::now() + context.timeout();
  while (std::chrono::steady_clock::now() < end) {
    auto status = context.cluster().StatusOf(address);
    if (!status.ok()) return;
    std::set<uint64_t> removed(status->removed_stores().begin(), status->removed_stores().end());
    bool all = std::all_of(lost.gone_stores.begin(), lost.gone_stores.end(),
                           [&](uint64_t store) { return removed.contains(store); });
    if (all) return;
    std::this_thread::sleep_for(kRecoverPoll);
  }
}

void Recover(Context& context, RecoveryPlan plan, const RecoveryChoice& choice) {
  if (plan.Find(choice.group) != nullptr && choice.group != 1 && !plan.ControllerLost())
    NoteRemoved(context, *plan.Find(choice.group), &plan);
  OrFail(CheckChoice(plan, choice));
  const LostGroup& lost = *plan.Find(choice.group);
  auto from = std::find_if(lost.survivors.begin(), lost.survivors.end(),
                           [&](const Survivor& s) { return s.store == choice.store; });
  v1::RecoverGroupRequest request;
  request.set_cluster_id(plan.cluster);
  request.set_store_id(choice.store);
  request.set_group_id(choice.group);
  request.set_replica_id(from->status.replica_id());
  request.set_last_index(from->status.last_index());
  request.set_last_term(from->status.last_term());
  std::set<uint64_t> gone(choice.gone.begin(), choice.gone.end());
  gone.insert(lost.gone_stores.begin(), lost.gone_stores.end());
  request.mutable_gone_stores()->Add(gone.begin(), gone.end());
  for (const auto& r : from->status.replicas()) {
    if (r.store_id() != choice.store && !gone.contains(r.store_id()))
      request.add_other_stores(r.store_id());
  }
  if (choice.group != 1) AwaitRemoved(context, lost, from->address);
  v1::RecoverGroupResponse response = OrFail(context.cluster().Recover(from->address, request));
  if (context.json()) {
    std::cout << ToJson(response) << "\n";
    return;
  }
  std::cout << "OK group " << choice.group << " is recovered from store " << choice.store
            << ", its only replica until the controller adds more: term " << response.group().term()
            << ", index " << response.group().last_index() << "\n";
}

// Has the group served anew, without its data, and waits until it is.
void ServeEmpty(Context& context, const RecoveryPlan& plan, uint64_t group) {
  OrFail(CheckEmpty(plan, group));
  v1::BeginRequest request;
  request.mutable_restart_group()->set_group_id(group);
  request.set_reason("an operator discarded the group's data");
  v1::ListOperationsRequest look;
  look.set_operation_id(
      OrFail(ClientOf(context).Call(&ControllerStub::Begin, request)).operation_id());
  auto end = std::chrono::steady_clock::now() + context.timeout();
  while (true) {
    auto told = OrFail(ClientOf(context).Call(&ControllerStub::ListOperations, look));
    const auto& operation = told.operations(0);
    if (operation.phase() == "done") {
      std::cout << (context.json()
                        ? ToJson(told) + "\n"
                        : absl::StrCat("OK group ", group,
                                       " was recreated without its data, on stores ",
                                       absl::StrJoin(operation.added_stores(), ", "), "\n"));
      return;
    }
    if (operation.phase() == "cancelled") {
      throw Failure{absl::AbortedError(
          absl::StrCat("operation ", look.operation_id(), " was replaced by another restart"))};
    }
    if (std::chrono::steady_clock::now() > end) {
      throw Failure{absl::DeadlineExceededError(absl::StrCat(
          "operation ", look.operation_id(), " is still in progress: ", operation.trouble(),
          "; see kvctl op show ", look.operation_id()))};
    }
    std::this_thread::sleep_for(kRecoverPoll);
  }
}

// The records of all leases are in the last shard.
bool MayLoseLeases(const LostGroup* lost) {
  if (lost == nullptr) return false;
  if (lost->survivors.empty())
    return std::ranges::any_of(lost->ranges, [](const LostRange& r) { return r.end.empty(); });
  const auto& shards = lost->survivors.front().status.shards();
  return lost->may_lose && std::any_of(shards.begin(), shards.end(), [](const auto& shard) {
           return shard.range().end().empty();
         });
}

struct Wanted {
  RecoveryChoice choice;
  bool plan_only = false;
  bool empty = false;
  bool yes = false;
};

void CheckFlags(const Wanted& wanted) {
  if (wanted.plan_only) return;
  bool from_store = wanted.choice.store != 0;
  if (wanted.choice.group == 0 && (from_store || wanted.empty))
    throw CLI::ValidationError("--group", "is required with --store and with --empty");
  if (wanted.choice.group != 0 && from_store == wanted.empty) {
    throw CLI::ValidationError("--group",
                               "requires --store (the replica to recover from) or --empty");
  }
}

void RunRecover(Context& context, const Wanted& wanted) {
  CheckFlags(wanted);
  const RecoveryChoice& choice = wanted.choice;
  RecoveryPlan plan = Plan(context);
  if (!wanted.plan_only && choice.group != 0 && wanted.yes) {
    const bool loses_leases = MayLoseLeases(plan.Find(choice.group));
    wanted.empty ? ServeEmpty(context, plan, choice.group)
                 : Recover(context, std::move(plan), choice);
    if (loses_leases)
      std::cerr
          << "kvctl: this group held the leases, so leased keys and locks in other groups may "
             "never expire. To delete them when all groups serve again, run: kvctl lease sweep\n";
    return;
  }
  bool refused = choice.group != 0 && plan.Find(choice.group) == nullptr;
  if (!refused) std::cout << PlanText(plan, choice.group, context.json());
  if (wanted.plan_only || choice.group == 0) return;
  OrFail(wanted.empty ? CheckEmpty(plan, choice.group) : CheckChoice(plan, choice));
  throw Failure{absl::FailedPreconditionError("nothing was done: --yes is missing")};
}

}  // namespace

void AddRecoverCommand(CLI::App& app, Context& context, int*) {
  auto wanted = std::make_shared<Wanted>();
  RecoveryChoice& choice = wanted->choice;
  CLI::App* command =
      app.add_subcommand("recover", "Recover a group that has permanently lost its majority");
  CLI::Option* plan = command->add_flag(
      "--plan", wanted->plan_only,
      "Show the surviving replicas, the possible data loss and the commands to run (default)");
  command->add_option("--group", choice.group, "Group to recover; 1 is the controller's");
  CLI::Option* store = command->add_option("--store", choice.store,
                                           "Store whose replica the group is recovered from");
  command
      ->add_option("--at", choice.at,
                   "TERM:INDEX of that replica's last log entry, as shown in the plan")
      ->needs(store);
  command
      ->add_option("--gone", choice.gone,
                   "With --group 1: permanently lost stores, which are removed from the cluster")
      ->delimiter(',');
  command
      ->add_flag("--empty", wanted->empty,
                 "If no replica is left: recreate the group without data, losing all its keys")
      ->excludes(store);
  command
      ->add_flag("--yes", wanted->yes,
                 "Perform the recovery, accepting the data loss that the plan shows")
      ->excludes(plan);
  command->callback([&context, wanted] {
    context.RequireOneCluster();
    RunRecover(context, *wanted);
  });
}

}  // namespace kvd::kvctl
