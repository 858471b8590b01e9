// standby follow, status, promote and forget.
#include <unistd.h>

#include <iostream>
#include <memory>
#include <thread>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "client/kvctl/common/cancel_on_signal.h"
#include "client/kvctl/common/context.h"
#include "client/kvctl/standby/discarded_data.h"
#include "client/kvctl/standby/standby_text.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/text/message_json.h"
#include "kvd/v1/cluster.grpc.pb.h"
#include "kvd/v1/standby.grpc.pb.h"
#include "proto/foundation/units/duration.h"
#include "proto/types/timestamp_text.h"

namespace kvd::kvctl {
namespace {

using RoleStatus = v1::StandbyStatus;

// Calls the service Standby, and waits for a change of the role.
class RoleClient {
 public:
  explicit RoleClient(const Context& context) : stores_(context.stores()) {}

  RoleStatus Get() { return OrExplain(stores_.Call(&v1::Standby::Stub::GetStandby, {})); }
  RoleStatus Change(const v1::ChangeStandbyRequest& request) {
    return OrExplain(stores_.Call(&v1::Standby::Stub::ChangeStandby, request));
  }
  // Returns the first status that is no longer `pending`, or the last one within `wait`.
  template <class Pending>
  RoleStatus Await(RoleStatus status, Pending pending, std::chrono::milliseconds wait,
                   const std::atomic<bool>* interrupted = nullptr) {
    const auto deadline = std::chrono::steady_clock::now() + wait;
    while (pending(status) && std::chrono::steady_clock::now() < deadline &&
           (interrupted == nullptr || !*interrupted)) {
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
      status = Get();
    }
    return status;
  }

 private:
  static RoleStatus OrExplain(absl::StatusOr<RoleStatus> status) {
    if (!absl::IsUnimplemented(status.status())) return OrFail(std::move(status));
    throw Failure{
        absl::FailedPreconditionError("a standby needs cluster version 20: upgrade all stores")};
  }

  client::AnyStore stores_;
};

constexpr std::chrono::seconds kRoleChangeWait(60);
constexpr std::chrono::seconds kReplacementWait(5);

void ShowRole(const Context& context, const RoleStatus& status) {
  std::cout << (context.json() ? ToPlainJson(status) : StandbyStatusText(status));
}

Failure StillChanging(const RoleStatus& status, const std::string& advice) {
  return {absl::DeadlineExceededError(absl::StrCat(
      "the cluster is still ", StandbyStateText(status),
      status.error().empty() ? "" : " (" + Escape(status.error()) + ")", "; ", advice))};
}

double HistoryPercentOf(const std::string& text) {
  double percent = 0;
  if (absl::SimpleAtod(absl::StripSuffix(text, "%"), &percent) && percent > 0 && percent <= 100)
    return percent;
  throw Failure{absl::InvalidArgumentError(absl::StrCat(
      "--history-max: ", Escape(text), " is not a percentage above 0 and up to 100%"))};
}

// Tells what the request would delete. Throws the stores' refusal, unless it is a dry run.
void ShowFollowPlan(Context& context, const v1::ChangeStandbyRequest::Follow& follow,
                    bool dry_run) {
  RoleClient client(context);
  if (!client.Get().has_role()) {
    if (!dry_run) return;
    throw Failure{absl::FailedPreconditionError("--dry-run needs stores of release 0.5.0")};
  }
  v1::ChangeStandbyRequest request;
  *request.mutable_plan_follow() = follow;
  const RoleStatus::Plan plan = client.Change(request).plan();
  absl::StatusOr<DiscardedData> data = DiscardedData{.kept = plan.kept()};
  if (plan.discards()) data = CountDiscarded(context, plan.kept());
  std::string counted =
      data.ok() ? data->Text()
                : absl::StrCat("data that cannot be counted: ", data.status().message());
  absl::StrAppend(&counted, plan.recoverable_s() == 0
                                ? ", permanently"
                                : absl::StrCat(", recoverable for ", plan.recoverable_s(), " s"));
  if (dry_run && context.json()) {
    std::cout << "{\"discards\": " << OrFail(data).Json()
              << ", \"recoverable_s\": " << plan.recoverable_s()
              << ", \"refusal\": " << JsonText(plan.refusal()) << "}\n";
  } else if (dry_run) {
    std::cout << "would discard " << (plan.discards() ? counted : "nothing") << "\n";
    if (!plan.refusal().empty()) std::cout << "would be refused: " << plan.refusal() << "\n";
  } else if (plan.discards()) {
    std::cerr << "kvctl: " << (plan.refusal().empty() ? "discarding " : "this would discard ")
              << counted << "\n";
  }
  if (!dry_run && !plan.refusal().empty())
    throw Failure{absl::FailedPreconditionError(plan.refusal())};
}

void AddFollowCommand(CLI::App* group, Context& context) {
  struct Options {
    std::vector<std::string> addresses;
    bool discard = false;
    uint64_t discard_cluster = 0;
    bool dry_run = false;
    std::string history_max = "10%";
  };
  auto options = std::make_shared<Options>();
  CLI::App* command = group->add_subcommand(
      "follow", "Make this cluster a read-only standby that copies another cluster continuously");
  command
      ->add_option("primary", options->addresses,
                   "HOST:PORT of stores of the primary, separated by commas")
      ->required()
      ->delimiter(',');
  CLI::Option* discard = command->add_flag(
      "--discard", options->discard,
      "Delete the keys and writes of this cluster that the primary does not have");
  command
      ->add_option("--discard-cluster", options->discard_cluster,
                   "This cluster's ID: confirms --discard if the primary is empty or older")
      ->needs(discard);
  command->add_flag("--dry-run", options->dry_run,
                    "Count the keys and writes that would be deleted; change nothing");
  command
      ->add_option("--history-max", options->history_max,
                   "Share of the primary's disks that the history for a lagging standby may take")
      ->capture_default_str();
  command->callback([&context, options] {
    v1::ChangeStandbyRequest request;
    for (const std::string& address : options->addresses)
      request.mutable_follow()->add_addresses(address);
    request.mutable_follow()->set_discard(options->discard);
    request.mutable_follow()->set_discard_cluster_id(options->discard_cluster);
    request.mutable_follow()->set_history_percent(HistoryPercentOf(options->history_max));
    context.RequireOneCluster();
    ShowFollowPlan(context, request.follow(), options->dry_run);
    if (options->dry_run) return;
    RoleClient client(context);
    auto pending = [](const RoleStatus& status) { return status.state() == RoleStatus::FENCING; };
    const RoleStatus status = client.Await(client.Change(request), pending, kRoleChangeWait);
    if (!status.refusal().empty()) throw Failure{absl::FailedPreconditionError(status.refusal())};
    if (pending(status))
      throw StillChanging(status,
                          "it continues by itself, and kvctl standby promote takes it back");
    if (status.primary_cluster_id() ==
        OrFail(context.stores().Call(&v1::Cluster::Stub::Members, {})).cluster_id())
      std::cerr << "kvctl: warning: both clusters have the same ID, so clients cannot tell them "
                   "apart: give each client the addresses of one cluster only\n";
    std::cerr << "kvctl: the primary's users, roles and quotas replace those of this cluster\n";
    ShowRole(context, status);
  });
}

bool IsBeingPromoted(const RoleStatus& status) { return status.state() == RoleStatus::PROMOTING; }

// Returns the status afterwards, which is that of a primary if the promotion has completed first.
RoleStatus AbortPromotion(RoleClient* client) {
  v1::ChangeStandbyRequest abort;
  abort.set_abort(true);
  RoleStatus status =
      client->Await(client->Change(abort), IsBeingPromoted, std::chrono::seconds(10));
  if (!IsBeingPromoted(status)) return status;
  throw Failure{absl::DeadlineExceededError(absl::StrCat(
      "the promotion is aborted, but the primary has not confirmed it and may still be read-only",
      status.error().empty() ? "" : " (" + Escape(status.error()) + ")",
      "; the standby keeps trying, or run kvctl standby promote at the primary"))};
}

RoleStatus PromotePlanned(RoleClient* client, std::chrono::milliseconds wait) {
  v1::ChangeStandbyRequest request;
  request.mutable_promote()->set_planned(true);
  const CancelOnSignal signal;
  auto follows = [](const RoleStatus& status) {
    return IsBeingPromoted(status) && !status.addresses().empty();
  };
  RoleStatus status = client->Await(client->Change(request), follows, wait, signal.flag());
  if (status.addresses().empty()) return status;
  if (!follows(status)) {
    throw Failure{absl::AbortedError("the promotion was aborted" +
                                     (status.refusal().empty() ? "" : ": " + status.refusal()))};
  }
  try {
    AbortPromotion(client);
  } catch (const Failure&) {
    if (RoleStatus now = client->Get(); now.addresses().empty()) return now;
    throw;
  }
  throw Failure{absl::AbortedError(
      absl::StrCat("the promotion was aborted because it was interrupted or did not finish within "
                   "--wait, and the cluster remains a standby",
                   status.error().empty() ? "" : ": " + Escape(status.error())))};
}

// Only a terminal is asked, so that scripts never wait.
void ConfirmForcedPromotion(const RoleStatus& status) {
  if (!status.primary_responds() || isatty(STDIN_FILENO) == 0 || isatty(STDERR_FILENO) == 0) return;
  std::cerr << "kvctl: the primary, cluster " << status.role().peer_cluster_id()
            << ", still responds, and its latest writes will not be in this cluster."
            << (status.state() == RoleStatus::FOLLOWING ? " With --planned, nothing is lost." : "")
            << "\nForce the promotion? [y/N] " << std::flush;
  std::string answer;
  std::getline(std::cin, answer);
  answer = absl::AsciiStrToLower(absl::StripAsciiWhitespace(answer));
  if (answer != "y" && answer != "yes")
    throw Failure{absl::AbortedError("the promotion was not confirmed; nothing was changed")};
}

void WarnOfOtherCluster(const RoleStatus& before, const RoleStatus& after, bool planned) {
  const uint64_t kept = after.promotion().kept();
  if (!planned && !before.addresses().empty()) {
    std::cerr << "kvctl: warning: the writes of the former primary after "
              << TimeText(Timestamp(kept)) << " (version " << kept
              << ") are not in this cluster. When it is back, save them by connecting only to it, "
                 "with kvctl diff "
                 "--since "
              << kept << "; kvctl standby follow --discard then deletes them\n";
  }
  if (after.replacement_pending()) {
    std::cerr << "kvctl: warning: the former primary has not learned of this promotion yet. Until "
                 "it does, it may serve old data"
              << (planned ? "\n" : " and accept writes\n");
  } else if (planned || after.role().succeeds()) {
    std::cerr << "kvctl: the former primary is read-only; to make it a standby, run kvctl standby "
                 "follow there\n";
  } else if (before.addresses().empty()) {
    std::cerr
        << "kvctl: warning: if a standby of this cluster was promoted, both now accept writes\n";
  } else {
    std::cerr << "kvctl: warning: without --replace-primary, the former primary is not made "
                 "read-only: if it is running, both clusters accept writes\n";
  }
  if (before.state() == RoleStatus::STOPPED)
    std::cerr << "kvctl: warning: the standby had stopped: " << Escape(before.error()) << "\n";
  if (!before.addresses().empty())
    std::cerr
        << "kvctl: the primary's backup schedules, if any, are paused: see kvctl backup status\n";
}

void AddPromoteCommand(CLI::App* group, const Context& context) {
  struct Options {
    bool planned = false;
    bool replace_primary = false;
    bool abort = false;
    std::string wait = "1m";
  };
  auto options = std::make_shared<Options>();
  CLI::App* command = group->add_subcommand(
      "promote",
      "Make this cluster writable; without --planned, the writes that it lacks are lost");
  CLI::Option* planned = command->add_flag("--planned", options->planned,
                                           "Make the primary read-only first, and lose nothing");
  command
      ->add_option("--wait", options->wait, "Abort a planned promotion that takes longer than this")
      ->capture_default_str()
      ->needs(planned);
  CLI::Option* replace = command->add_flag(
      "--replace-primary", options->replace_primary,
      "Name this cluster the successor: the primary stops serving as soon as it is reached");
  command
      ->add_flag("--abort", options->abort,
                 "Abort a planned promotion, and make the primary writable")
      ->excludes(planned)
      ->excludes(replace);
  command->callback([&context, options] {
    context.RequireOneCluster();
    RoleClient client(context);
    if (options->abort) return ShowRole(context, AbortPromotion(&client));
    const auto wait = absl::ToChronoMilliseconds(
        OrFail(units::ParseDuration("--wait", options->wait, {.max = absl::Hours(24)})));
    const RoleStatus before = client.Get();
    if (options->replace_primary && !before.has_role()) {
      throw Failure{
          absl::FailedPreconditionError("--replace-primary needs stores of release 0.5.0")};
    }
    const bool primary = before.state() == RoleStatus::PRIMARY;
    if (primary) std::cerr << "kvctl: this cluster is a primary already\n";
    if (primary && !options->replace_primary) return ShowRole(context, before);
    if (!options->planned) ConfirmForcedPromotion(before);
    v1::ChangeStandbyRequest forced;
    forced.mutable_promote()->set_replace_primary(options->replace_primary);
    RoleStatus status =
        options->planned && !primary ? PromotePlanned(&client, wait) : client.Change(forced);
    // The promotion itself does not depend on the former primary.
    if (options->planned || before.primary_responds() || !before.other_primaries().empty())
      status =
          client.Await(status, std::mem_fn(&RoleStatus::replacement_pending), kReplacementWait);
    if (!primary || status.replacement_pending())
      WarnOfOtherCluster(before, status, options->planned);
    status = client.Await(status, IsBeingPromoted, kRoleChangeWait);
    if (IsBeingPromoted(status)) throw StillChanging(status, "it continues by itself");
    ShowRole(context, status);
  });
}

}  // namespace

void AddStandbyCommands(CLI::App& app, Context& context) {
  CLI::App* group =
      app.add_subcommand("standby", "Replicate another cluster, and take over from it");
  group->require_subcommand(1);
  AddFollowCommand(group, context);
  group->add_subcommand("status", "Show the cluster's role, its lag, and its standbys")
      ->callback([&context] { ShowRole(context, RoleClient(context).Get()); });
  AddPromoteCommand(group, context);
  auto cluster = std::make_shared<uint64_t>();
  CLI::App* forget = group->add_subcommand(
      "forget",
      "Release the history for a standby that is gone or promoted, and stop reporting it");
  forget->add_option("cluster", *cluster, "ID of the other cluster, as in kvctl standby status")
      ->required();
  forget->callback([&context, cluster] {
    v1::ChangeStandbyRequest request;
    request.set_forget(*cluster);
    context.RequireOneCluster();
    ShowRole(context, RoleClient(context).Change(request));
  });
}

}  // namespace kvd::kvctl
