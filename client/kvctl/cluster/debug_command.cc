// debug bundle and debug profile.
#include <unistd.h>

#include <future>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/common/ask_stores.h"
#include "client/kvctl/common/context.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/message_json.h"
#include "kvd/v1/controller.grpc.pb.h"
#include "kvd/v1/monitor.grpc.pb.h"

namespace kvd::kvctl {
namespace {

template <class Message>
void PrintPart(const std::string& name, const absl::StatusOr<Message>& told) {
  if (!told.ok())
    std::cerr << "kvctl: the bundle lacks " << name << ": " << told.status().message() << "\n";
  std::cout << ",\n\"" << name << "\": "
            << (told.ok() ? ToPlainJson(*told)
                          : "{\"error\": " + JsonText(told.status().ToString()) + "}");
}

// `cpu_seconds` 0 requests a heap profile.
absl::StatusOr<v1::ProfileResponse> TakeProfile(const Context& context, const std::string& address,
                                                uint32_t cpu_seconds) {
  v1::ProfileRequest request;
  cpu_seconds == 0 ? request.set_heap(true) : request.set_cpu_seconds(cpu_seconds);
  return client::AnyStore({address}, context.timeout(), context.security())
      .Call(&v1::Monitor::Stub::Profile, request,
            {.repeatable = false, .takes = std::chrono::seconds(cpu_seconds) + context.timeout()});
}

std::string ProfileJson(const v1::ProfileResponse& taken) {
  return absl::StrCat(R"({"base64": ")", absl::Base64Escape(taken.profile()), "\"}");
}

// All stores are sampled during the same time.
void PrintProfiles(const Context& context, const v1::MembersResponse& members, uint32_t seconds) {
  for (uint32_t cpu_seconds : {seconds, 0U}) {
    std::map<uint64_t, std::future<absl::StatusOr<v1::ProfileResponse>>> profiles;
    for (const auto& store : members.stores()) {
      profiles[store.store_id()] = std::async(std::launch::async, TakeProfile, std::cref(context),
                                              store.address(), cpu_seconds);
    }
    for (auto& [id, pending] : profiles) {
      std::string name = absl::StrCat(cpu_seconds == 0 ? "heap" : "cpu", "_profile_", id);
      absl::StatusOr<v1::ProfileResponse> taken = pending.get();
      if (!taken.ok()) {
        PrintPart(name, taken);
        continue;
      }
      std::cout << ",\n\"" << name << "\": " << ProfileJson(*taken);
    }
  }
}

void PrintProfile(const Context& context, uint64_t store_id, uint32_t cpu_seconds) {
  if (!context.json() && isatty(STDOUT_FILENO) != 0)
    OrFail(absl::InvalidArgumentError("a profile is not printed to a terminal: append > FILE"));
  v1::MembersResponse members = OrFail(context.stores().Call(&v1::Cluster::Stub::Members, {}));
  std::vector<uint64_t> ids;
  for (const auto& store : members.stores()) {
    ids.push_back(store.store_id());
    if (store.store_id() != store_id) continue;
    v1::ProfileResponse taken = OrFail(TakeProfile(context, store.address(), cpu_seconds));
    std::cout << (context.json() ? ProfileJson(taken) + "\n" : taken.profile());
    return;
  }
  OrFail(absl::InvalidArgumentError(
      absl::StrCat("there is no store ", store_id, "; the stores are ", absl::StrJoin(ids, ", "))));
}

// A part that fails holds its error: a report is most needed when much is broken.
void PrintBundle(const Context& context, uint32_t profile_seconds) {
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
  if (profile_seconds != 0) PrintProfiles(context, members, profile_seconds);
  std::cout << "}\n";
}

}  // namespace

void AddDebugCommand(CLI::App& app, Context& context) {
  CLI::App* group =
      app.add_subcommand("debug", "Collect diagnostics for a bug report")->require_subcommand(1);
  struct Arguments {
    uint32_t bundle_seconds = 0;
    uint64_t store = 0;
    uint32_t seconds = 10;
    bool heap = false;
  };
  auto arguments = std::make_shared<Arguments>();
  const CLI::Range seconds_range(1, 120);

  CLI::App* bundle = group->add_subcommand(
      "bundle",
      "Print the cluster's state as JSON: includes the start keys of shards, but "
      "no values, users or secrets");
  bundle
      ->add_option("--profile-seconds", arguments->bundle_seconds,
                   "Include a CPU profile of this length and a heap profile of each store")
      ->check(seconds_range);
  bundle->callback([&context, arguments] { PrintBundle(context, arguments->bundle_seconds); });

  CLI::App* profile = group->add_subcommand(
      "profile", "Write a CPU or heap profile of a store to standard output, for pprof");
  profile->add_option("store", arguments->store, "ID of the store")->required();
  CLI::Option* seconds =
      profile->add_option("--seconds", arguments->seconds, "Length of the CPU profile")
          ->capture_default_str()
          ->check(seconds_range);
  profile->add_flag("--heap", arguments->heap, "Profile the memory in use instead of the CPU time")
      ->excludes(seconds);
  profile->callback([&context, arguments] {
    PrintProfile(context, arguments->store, arguments->heap ? 0 : arguments->seconds);
  });
}

}  // namespace kvd::kvctl
