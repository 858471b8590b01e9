// store, group, op, setting: what the cluster consists of, and changing it.
#include "absl/strings/str_cat.h"
#include "client/kvctl/cluster/can_stop_command.h"
#include "client/kvctl/cluster/drain_command.h"
#include "client/kvctl/cluster/removal_preview.h"
#include "client/kvctl/common/controller_calls.h"

namespace kvd::kvctl {
namespace {

using Stub = ControllerStub;

void SetState(Context& context, const v1::SetStoreStateRequest& request, bool wait) {
  (void)OrFail(ClientOf(context).Call(&Stub::SetStoreState, request));
  if (wait) return AwaitDrained(context, request.store_id());
  std::cout << (context.json() ? "{}\n" : absl::StrCat("OK store ", request.store_id(), "\n"));
}

void AddLabelCommand(CLI::App* store, Context& context) {
  auto id = std::make_shared<uint64_t>();
  auto label = std::make_shared<std::string>();
  CLI::App* command = store->add_subcommand(
      "label", "Set a store's label, overriding its flags; replicas are spread by zone and host");
  command->add_option("store", *id, "Store id, as store list shows it")->required();
  command->add_option("label", *label, "name=value; an empty value removes the label")->required();
  command->callback([&context, id, label] {
    size_t equals = label->find('=');
    if (equals == std::string::npos || equals == 0)
      throw CLI::ValidationError("label", *label + " is not of the form name=value");
    v1::SetStoreLabelRequest request;
    request.set_store_id(*id);
    request.set_name(label->substr(0, equals));
    request.set_value(label->substr(equals + 1));
    (void)OrFail(ClientOf(context).Call(&Stub::SetStoreLabel, request));
    std::cout << (context.json() ? "{}\n" : absl::StrCat("OK store ", *id, "\n"));
  });
}

void AddStoreCommands(CLI::App& app, Context& context, int* exit_code) {
  using Store = v1::RoutingResponse::Store;
  CLI::App* store = app.add_subcommand("store", "Show, drain, label and remove stores");
  store->require_subcommand(1);
  auto gone = std::make_shared<bool>(false);
  CLI::App* list = store->add_subcommand("list", "Show the stores as the controller sees them");
  list->add_flag("--gone", *gone, "Include removed stores");
  list->callback([&context, gone] {
    v1::ListStoresRequest request;
    request.set_gone(*gone);
    Show(context, OrFail(ClientOf(context).Call(&Stub::ListStores, request)), StoresText);
  });
  AddStoreShow(store, context);
  auto add = [&](const char* name, const char* help, Store::State state) {
    struct Wanted {
      uint64_t store = 0;
      bool lost = false;
      bool force = false;
      bool wait = false;
      bool dry_run = false;
    };
    auto wanted = std::make_shared<Wanted>();
    CLI::App* command = store->add_subcommand(name, help);
    command->add_option("store", wanted->store, "Store id, as store list shows it")->required();
    if (state == Store::GONE) {
      command->add_flag("--lost", wanted->lost,
                        "Remove the store although it has replicas: it is permanently lost");
      command->add_flag("--dry-run", wanted->dry_run,
                        "List the groups that would lose a replica; change nothing");
    }
    if (state == Store::DRAINING)
      command->add_flag("--wait", wanted->wait,
                        "Show progress, and exit when the store has no replicas left");
    if (state != Store::SERVING)
      command->add_flag("--force", wanted->force,
                        "Proceed even if a group would lose configured replicas or its majority");
    command->callback([&context, wanted, state] {
      if (wanted->dry_run) return PreviewRemoval(context, wanted->store, wanted->lost);
      v1::SetStoreStateRequest request;
      request.set_store_id(wanted->store);
      request.set_state(state);
      request.set_lost(wanted->lost);
      request.set_force(wanted->force);
      SetState(context, request, wanted->wait);
    });
  };
  AddCanStopCommand(store, context, exit_code);
  add("drain", "Move all replicas off a store, so that it can be stopped; see --wait",
      Store::DRAINING);
  add("undrain", "Allow replicas on a drained store again", Store::SERVING);
  add("remove", "Remove a store permanently: it cannot rejoin with the same id", Store::GONE);
  AddLabelCommand(store, context);
}

void AddOperationCommands(CLI::App& app, Context& context) {
  CLI::App* op = app.add_subcommand("op", "Show and cancel operations");
  op->require_subcommand(1);
  auto over = std::make_shared<bool>(false);
  auto id = std::make_shared<uint64_t>(0);
  CLI::App* list = op->add_subcommand("list", "Show the operations in progress");
  list->add_flag("--all", *over, "Include recently finished operations");
  list->callback([&context, over] {
    v1::ListOperationsRequest request;
    request.set_over(*over);
    Show(context, OrFail(ClientOf(context).Call(&Stub::ListOperations, request)), OperationsText);
  });
  CLI::App* show = op->add_subcommand("show", "Show one operation");
  show->add_option("operation", *id, "Operation id")->required();
  show->callback([&context, id] {
    v1::ListOperationsRequest request;
    request.set_operation_id(*id);
    Show(context, OrFail(ClientOf(context).Call(&Stub::ListOperations, request)), OperationsText);
  });
  CLI::App* cancel = op->add_subcommand("cancel", "Cancel an operation and roll it back");
  cancel->add_option("operation", *id, "Operation id")->required();
  cancel->callback([&context, id] {
    v1::CancelRequest request;
    request.set_operation_id(*id);
    (void)OrFail(ClientOf(context).Call(&Stub::Cancel, request));
    std::cout << (context.json() ? "{}\n" : absl::StrCat("OK operation ", *id, "\n"));
  });
}

// Fewer than three replicas stand no loss, and the scheduler makes no new ones for those that are
// lost. The protocol takes the number as it is: this is for a slip of the hand.
void CheckReplicas(Context& context, uint64_t replicas) {
  constexpr uint64_t kSafe = 3;
  if (replicas >= kSafe || replicas == 0) return;
  auto settings = OrFail(ClientOf(context).Call(&Stub::ListSettings, v1::ListSettingsRequest()));
  for (const auto& now : settings.settings()) {
    if (now.name() != "replicas" || now.value() < kSafe) continue;
    throw Failure{absl::FailedPreconditionError(
        absl::StrCat("replicas: with ", replicas, " instead of ", now.value(),
                     " a group cannot tolerate the loss of a store, and lost replicas are not "
                     "replaced. To proceed anyway: kvctl setting set replicas ",
                     replicas, " --force"))};
  }
}

void AddSettingCommands(CLI::App& app, Context& context) {
  CLI::App* setting = app.add_subcommand("setting", "Show and change the cluster's settings");
  setting->require_subcommand(1);
  setting->add_subcommand("list", "Show all settings")->callback([&context] {
    Show(context, OrFail(ClientOf(context).Call(&Stub::ListSettings, v1::ListSettingsRequest())),
         SettingsText);
  });
  auto name = std::make_shared<std::string>();
  auto value = std::make_shared<uint64_t>();
  CLI::App* set = setting->add_subcommand("set", "Change a setting");
  set->add_option("name", *name, "Name of the setting, as in setting list")->required();
  set->add_option("value", *value, "The new value, a number")->required();
  auto force = std::make_shared<bool>(false);
  set->add_flag("--force", *force,
                "Proceed even if groups could no longer tolerate the loss of a store, or would be "
                "very small");
  set->callback([&context, name, value, force] {
    if (*name == "group-size-max-mb" && *value < 1024 && !*force) {
      throw Failure{absl::FailedPreconditionError(
          absl::StrCat("group-size-max-mb ", *value,
                       " is below 1024 MiB and can create many groups, which remain "
                       "when it is raised again; use --force to proceed"))};
    }
    if (*name == "replicas" && !*force) CheckReplicas(context, *value);
    v1::SetSettingRequest request;
    request.set_name(*name);
    request.set_value(*value);
    (void)OrFail(ClientOf(context).Call(&Stub::SetSetting, request));
    std::cout << (context.json() ? "{}\n" : absl::StrCat("OK ", *name, " is ", *value, "\n"));
  });
}

}  // namespace

void AddControllerCommands(CLI::App& app, Context& context, int* exit_code) {
  AddStoreCommands(app, context, exit_code);
  CLI::App* group = app.add_subcommand("group", "Show groups");
  group->require_subcommand(1);
  group->add_subcommand("list", "Show all groups, and where their replicas are")
      ->callback([&context] {
        Show(context, OrFail(ClientOf(context).Call(&Stub::ListGroups, v1::ListGroupsRequest())),
             GroupsText);
      });
  AddGroupShow(group, context);
  AddShardCommands(app, context);
  AddExplainCommand(app, context);
  AddTopCommand(app, context);
  AddClientCommands(app, context);
  AddConfigCommands(app, context);
  AddOperationCommands(app, context);
  AddSettingCommands(app, context);
}

}  // namespace kvd::kvctl
