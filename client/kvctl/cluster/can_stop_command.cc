#include "client/kvctl/cluster/can_stop_command.h"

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

std::vector<std::string> FindObstacles(Context& context, uint64_t store) {
  StoreAnswers answers = AskStatus(context, OrFail(context.cluster().Members()));
  if (!answers.contains(store)) {
    throw Failure{absl::InvalidArgumentError(
        absl::StrCat("store ", store, " is not in the cluster: see kvctl store list"))};
  }
  for (const auto& [id, answer] : answers) {
    if (absl::IsPermissionDenied(answer.status()) ||
        ReasonOf(answer.status()) == ErrorReason::kRateLimited)
      throw Failure{answer.status()};
  }
  std::vector<std::string> obstacles = ObstaclesToStop(store, answers);
  bool complete = !obstacles.empty() || answers.at(store).ok();
  return complete ? obstacles : FindUnseenGroups(context, store, answers);
}

int CheckStop(Context& context, uint64_t store, bool wait) {
  std::vector<std::string> obstacles = FindObstacles(context, store), shown;
  for (; wait && !obstacles.empty(); obstacles = FindObstacles(context, store)) {
    if (std::exchange(shown, obstacles) != obstacles)
      std::cerr << "kvctl: waiting: " << obstacles.front() << "\n";
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
  }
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
  auto id = std::make_shared<uint64_t>();
  auto wait = std::make_shared<bool>();
  CLI::App* command = store->add_subcommand(
      "can-stop", "Check that all groups stay available without a store; exit code 1 if not");
  command->add_option("store", *id, "Store id, as kvctl status shows it")->required();
  command->add_flag("--wait", *wait, "Wait until the store can be stopped, without a time limit");
  command->callback(
      [&context, id, wait, exit_code] { *exit_code = CheckStop(context, *id, *wait); });
}

}  // namespace kvd::kvctl
