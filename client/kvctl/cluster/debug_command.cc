// debug bundle.
#include "absl/strings/str_cat.h"
#include "client/kvctl/common/ask_stores.h"
#include "client/kvctl/common/context.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/message_json.h"
#include "kvd/v1/controller.grpc.pb.h"

namespace kvd::kvctl {
namespace {

template <class Message>
void PrintPart(const std::string& name, const absl::StatusOr<Message>& told) {
  std::cout << ",\n\"" << name << "\": "
            << (told.ok() ? ToPlainJson(*told)
                          : "{\"error\": " + JsonText(told.status().ToString()) + "}");
}

// A part that fails holds its error: a report is most needed when much is broken.
void PrintBundle(const Context& context) {
  using Controller = v1::Controller::Stub;
  client::AnyStore stores = context.stores();
  v1::MembersResponse members = OrFail(stores.Call(&v1::Cluster::Stub::Members, {}));
  std::cout << "{\"members\": " << ToPlainJson(members);
  for (const auto& [id, status] : AskStatus(context, members))
    PrintPart(absl::StrCat("store_", id), status);
  PrintPart("troubles", stores.Call(&v1::Cluster::Stub::ListTroubles, {}));
  auto listed = stores.Call(&Controller::ListStores, {});
  PrintPart("stores", listed);
  if (listed.ok()) {
    v1::ListOperationsRequest operations;
    operations.set_over(true);
    PrintPart("groups", stores.Call(&Controller::ListGroups, {}));
    PrintPart("operations", stores.Call(&Controller::ListOperations, operations));
    PrintPart("settings", stores.Call(&Controller::ListSettings, {}));
    PrintPart("pins", stores.Call(&Controller::Pin, {}));
    v1::PinRequest backups;
    backups.mutable_backup();
    PrintPart("backups", stores.Call(&Controller::Pin, backups));
  }
  std::cout << "}\n";
}

}  // namespace

void AddDebugCommand(CLI::App& app, Context& context) {
  CLI::App* group =
      app.add_subcommand("debug", "Collect diagnostics for a bug report")->require_subcommand(1);
  group
      ->add_subcommand("bundle",
                       "Print the cluster's state as JSON: includes the start keys of shards, but "
                       "no values, users or secrets")
      ->callback([&context] { PrintBundle(context); });
}

}  // namespace kvd::kvctl
