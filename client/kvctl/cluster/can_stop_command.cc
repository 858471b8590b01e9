#include "client/kvctl/cluster/can_stop_command.h"

#include <algorithm>
#include <random>
#include <set>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/common/ask_stores.h"
#include "client/kvctl/common/controller_calls.h"
#include "client/kvctl/text/cluster/health_text.h"
#include "client/kvctl/text/cluster/stop_check.h"
#include "client/kvctl/text/format.h"
#include "proto/types/error.h"

namespace kvd::kvctl {
namespace {

// A store that does not respond may be running, with groups that no other store has reported.
std::vector<std::string> FindUnseenGroups(Context& context, uint64_t store,
                                          const StoreAnswers& answers) {
  auto listed = ClientOf(context).Call(&ControllerStub::ListGroups, v1::ListGroupsRequest());
  if (!listed.ok()) return {"neither the store nor the controller responds"};
  std::set<uint64_t> unseen;
  for (const auto& item : listed->groups()) {
    for (const auto& replica : item.group().replicas()) {
      if (replica.store_id() == store) unseen.insert(item.group().group_id());
    }
  }
  for (const auto& [id, answer] : answers) {
    if (!answer.ok()) continue;
    for (const v1::GroupStatus& group : answer->groups()) unseen.erase(group.group_id());
  }
  if (unseen.empty()) return {};
  return {"no replica of these groups responds: " + absl::StrJoin(unseen, ", ")};
}

struct StopWords {
  std::string store;  // an ID or an address
  bool wait = false;
  bool reserve = false;
  bool replicated_only = false;
  bool allow_unknown = false;
};

struct StopCheck {
  uint64_t store = 0;  // 0: it is not known
  std::string address;
  bool responds = false;
  std::vector<std::string> obstacles;
};

StopCheck FindObstacles(Context& context, const StopWords& words) {
  const std::string& name = words.store;
  absl::StatusOr<v1::MembersResponse> listed = context.cluster().Members();
  if (words.wait &&
      (absl::IsUnavailable(listed.status()) || absl::IsDeadlineExceeded(listed.status())))
    return {.obstacles = {std::string(listed.status().message())}};
  const v1::MembersResponse members = OrFail(std::move(listed));
  // A store that has lost its disk joins again with its address and a higher ID.
  const auto member =
      std::find_if(members.stores().rbegin(), members.stores().rend(), [&name](const auto& one) {
        return name == one.address() || name == absl::StrCat(one.store_id());
      });
  if (member == members.stores().rend()) {
    if (words.allow_unknown) return {};
    throw Failure{absl::InvalidArgumentError(
        absl::StrCat("store ", Escape(name), " is not in the cluster: see kvctl store list"))};
  }
  const uint64_t store = member->store_id();
  StoreAnswers answers = AskStatus(context, members);
  for (const auto& [id, answer] : answers) {
    if (absl::IsPermissionDenied(answer.status()) ||
        ReasonOf(answer.status()) == ErrorReason::kRateLimited)
      throw Failure{answer.status()};
  }
  std::vector<std::string> obstacles = ObstaclesToStop(store, answers, words.replicated_only);
  // A replica could move to one of two reserved stores, from a group that has the other.
  for (const auto& [id, answer] : answers) {
    if (words.reserve && id != store && answer.ok() && answer->stopping())
      obstacles.push_back(absl::StrCat("store ", id, " has reserved its stop"));
  }
  bool complete = !obstacles.empty() || answers.at(store).ok();
  return {store, member->address(), answers.at(store).ok(),
          complete ? obstacles : FindUnseenGroups(context, store, answers)};
}

// Of two stores that announce their stop and then check, at least one sees the other.
StopCheck CheckAndReserve(Context& context, const StopWords& words) {
  constexpr uint32_t kReservedSeconds = 60;
  StopCheck check = FindObstacles(context, words);
  if (!words.reserve || !check.obstacles.empty() || !check.responds) return check;
  OrFail(context.cluster().AnnounceStop(check.address, kReservedSeconds));
  check = FindObstacles(context, words);
  if (check.obstacles.empty()) return check;
  OrFail(context.cluster().AnnounceStop(check.address, 0));
  // If both have seen each other, their next attempts should not meet again.
  std::this_thread::sleep_for(std::chrono::milliseconds(std::random_device()() % 500));
  return check;
}

int CheckStop(Context& context, const StopWords& words) {
  StopCheck check = CheckAndReserve(context, words);
  const std::vector<std::string>& obstacles = check.obstacles;
  for (std::vector<std::string> shown; words.wait && !obstacles.empty();) {
    if (std::exchange(shown, obstacles) != obstacles)
      std::cerr << "kvctl: waiting: " << obstacles.front() << "\n";
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
    check = CheckAndReserve(context, words);
  }
  const std::string store = check.store == 0 ? Escape(words.store) : absl::StrCat(check.store);
  if (context.json()) {
    std::cout << "{\"can_stop\": " << (obstacles.empty() ? "true" : "false")
              << ", \"obstacles\": " << JsonTextArray(obstacles) << "}\n";
  } else if (obstacles.empty()) {
    std::cout << "OK store " << store << " can be stopped\n";
  } else {
    std::cout << "store " << store << " cannot be stopped safely:\n  "
              << absl::StrJoin(obstacles, "\n  ") << "\n";
  }
  return obstacles.empty() ? 0 : kInTrouble;
}

}  // namespace

void AddCanStopCommand(CLI::App* store, Context& context, int* exit_code) {
  auto words = std::make_shared<StopWords>();
  CLI::App* command = store->add_subcommand(
      "can-stop", "Check that all groups stay available without a store; exit code 1 if not");
  command->add_option("store", words->store, "Store id or address, as kvctl status shows it")
      ->required();
  command->add_flag("--wait", words->wait,
                    "Wait until the store can be stopped, without a time limit");
  command->add_flag("--reserve", words->reserve,
                    "If it can, let the checks of other stores count it as stopped for a minute");
  command->add_flag("--replicated-only", words->replicated_only,
                    "Ignore the groups that have only one replica");
  command->add_flag("--allow-unknown", words->allow_unknown,
                    "Succeed if the store is not in the cluster, as after its removal");
  command->callback([&context, words, exit_code] { *exit_code = CheckStop(context, *words); });
}

}  // namespace kvd::kvctl
