// What is wrong in the cluster. Each store tells what it sees by itself; the one that leads the
// controller also tells what that sees.
#include "absl/strings/str_cat.h"
#include "proto/bytes.h"
#include "server/grpc/cluster_forward.h"
#include "server/node/controller/controller_health.h"

namespace kvd::service {
namespace {

// A leader of the controller is elected and has heard from all stores sooner.
constexpr Duration kControllerPatience = std::chrono::seconds(4);
constexpr Duration kPause = milliseconds(250);
constexpr milliseconds kHealthTimeout{2000};

}  // namespace

// One request's answers so far.
struct ClusterService::Survey {
  Answer<v1::ListTroublesResponse> answer;
  MonotonicTime patience;  // until when all are asked again if none leads the controller
  std::vector<health::Trouble> troubles;
  bool whole = false;
  size_t awaited = 0;
};

bool ClusterService::IsStalled() const {
  constexpr std::chrono::seconds kStalledAfter(10);
  return std::chrono::steady_clock::now() - looked_at_.load() > kStalledAfter;
}

void ClusterService::FillHealth(health::StoreView* view) {
  looked_at_ = std::chrono::steady_clock::now();
  const node::ControllerRole* role = node_->controller();
  if (role != nullptr && role->ready()) {
    NoteLeaderless(*role);
  } else {
    leaderless_.clear();
  }
  v1::StatusResponse disk;
  options_.fill_disk(&disk);
  view->disk = disk.disk_state() == v1::StatusResponse::DISK_LOW        ? DiskState::kLow
               : disk.disk_state() == v1::StatusResponse::DISK_CRITICAL ? DiskState::kCritical
                                                                        : DiskState::kOk;
  view->disk_free = disk.disk_free_bytes();
  view->disk_needed = disk.disk_needed_bytes();
  view->damage = options_.rebuilder->damage();
  if (options_.security) view->security = options_.security();
  for (const auto& [group, aside] : node_->groups().aside())
    view->set_aside.push_back({group, aside.until_ms});
}

void ClusterService::NoteLeaderless(const node::ControllerRole& role) {
  const auto& groups = role.state().groups();
  std::erase_if(leaderless_, [&](const auto& item) {
    return role.load().LeaderOf(item.first) || !groups.contains(item.first);
  });
  // While all groups are led, this takes no time by their number.
  if (role.load().leaders().size() == groups.size()) return;
  for (const auto& [id, group] : groups) {
    if (group.state == shardctrler::GroupState::kServing && !role.load().LeaderOf(id))
      leaderless_.emplace(id, loop_->Now());
  }
}

std::vector<health::Trouble> ClusterService::OwnTroubles(bool* leads) const {
  std::vector<health::Trouble> troubles = health_.Troubles();
  const node::ControllerRole* role = node_->controller();
  *leads = role != nullptr && role->ready() && node::KnowsStores(*role);
  if (!*leads) return troubles;
  health::ClusterView view = node::HealthOf(*role);
  view.now_ms = loop_->WallMillis();
  for (const auto& [group, since] : leaderless_) view.leaderless[group] = loop_->Now() - since;
  std::vector<health::Trouble> seen = health::TroublesOf(view);
  std::move(seen.begin(), seen.end(), std::back_inserter(troubles));
  return health::Summarize(troubles);
}

void ClusterService::ListTroubles(v1::ListTroublesRequest* request,
                                  const Answer<v1::ListTroublesResponse>& answer) {
  if (!request->own()) {
    auto survey = std::make_shared<Survey>();
    survey->answer = answer;
    survey->patience = loop_->Now() + kControllerPatience;
    return AskStores(survey);
  }
  v1::ListTroublesResponse response;
  bool leads = false;
  for (health::Trouble& trouble : OwnTroubles(&leads))
    *response.add_troubles() = std::move(trouble);
  response.set_whole(leads);
  answer(absl::OkStatus(), &response);
}

void ClusterService::AskStores(const std::shared_ptr<Survey>& survey) {
  survey->troubles = OwnTroubles(&survey->whole);
  survey->awaited = 1;
  v1::ListTroublesRequest own;
  own.set_own(true);
  for (const auto& [id, store] : node_->routing().stores()) {
    if (store.gone || id == node_->options().store || store.address.empty()) continue;
    ++survey->awaited;
    Ask<v1::ListTroublesResponse>(
        store.address, kHealthTimeout,
        [&own](auto* stub, auto* context, auto* queue) {
          return stub->AsyncListTroubles(context, own, queue);
        },
        [this, survey, id = id, address = store.address](const absl::Status& status,
                                                         v1::ListTroublesResponse* told) {
          OnStore(survey, id, address, status, *told);
        });
  }
  FinishSurvey(survey);
}

void ClusterService::OnStore(const std::shared_ptr<Survey>& survey, StoreId id,
                             const std::string& address, const absl::Status& status,
                             const v1::ListTroublesResponse& told) {
  std::string store = absl::StrCat("store ", id.value(), " at ", Printable(address));
  if (status.ok()) {
    survey->troubles.insert(survey->troubles.end(), told.troubles().begin(), told.troubles().end());
    survey->whole = survey->whole || told.whole();
  } else if (absl::IsUnimplemented(status)) {
    survey->troubles.push_back(health::MakeTrouble(
        health::TroubleKind::kUpgradeUnfinished, {},
        absl::StrCat(store, " runs an older program, which does not tell what it sees")));
  } else {
    survey->troubles.push_back(health::MakeTrouble(
        health::TroubleKind::kStoreUnreachable, {.store = id},
        absl::StrCat(store, " does not answer: ", std::string(status.message()))));
  }
  FinishSurvey(survey);
}

void ClusterService::FinishSurvey(const std::shared_ptr<Survey>& survey) {
  if (--survey->awaited > 0) return;
  auto finish = [survey] {
    if (!survey->whole) {
      survey->troubles.push_back(
          health::MakeTrouble(health::TroubleKind::kControllerWithoutLeader, {},
                              "none of the stores that answer leads the controller"));
    }
    v1::ListTroublesResponse response;
    for (health::Trouble& trouble : health::Summarize(survey->troubles))
      *response.add_troubles() = std::move(trouble);
    response.set_whole(survey->whole);
    survey->answer(absl::OkStatus(), &response);
  };
  if (survey->whole || loop_->Now() >= survey->patience) return finish();
  Later([this, survey] { AskStores(survey); }, finish, kPause);
}

}  // namespace kvd::service
