// What is wrong in the cluster. Each store tells what it sees by itself; the one that leads the
// controller also tells what that sees.
#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "server/controller/backup/schedule_role.h"
#include "server/controller/bulk/bulk_role.h"
#include "server/controller/cluster/controller_health.h"
#include "server/controller/records/background_role.h"
#include "server/controller/standby/standby_role.h"
#include "server/grpc/cluster_service.h"
#include "server/health/standby_troubles.h"

namespace kvd::service {
namespace {

// A leader of the controller is elected and has heard from all stores sooner.
constexpr Duration kControllerPatience = std::chrono::seconds(4);
constexpr Duration kPause = milliseconds(250);
constexpr milliseconds kHealthTimeout{2000};
// A new cluster reaches the version of its stores sooner.
constexpr std::chrono::seconds kVersionKnownAfter(10);

}  // namespace

// One request's answers so far.
struct ClusterService::Survey {
  Answer<v1::ListTroublesResponse> answer;
  MonotonicTime patience;  // until when all are asked again if none leads the controller
  std::vector<health::Trouble> troubles;
  v1::ListTroublesResponse of_leader;  // without its troubles; empty until the leader responds
  bool has_leader = false;             // the controller has served a request
  size_t awaited = 0;
  std::map<StoreId, absl::Status> timed_out;  // not asked again

  void Add(const v1::ListTroublesResponse& response) {
    troubles.insert(troubles.end(), response.troubles().begin(), response.troubles().end());
    if (!response.whole()) return;
    of_leader = response;
    of_leader.clear_troubles();
  }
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
  for (size_t i = 0; i < node_->lanes(); ++i) {
    for (const auto& streak : node_->lane(i).dispatcher().refusals().Lasting(loop_->Now())) {
      view->refusals.push_back(
          {streak.group, streak.last - streak.first, streak.refusals, streak.key, streak.cause});
    }
    for (std::string& name : node_->lane(i).dispatcher().census().DamagedCollections())
      view->damaged_collections.push_back(std::move(name));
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
  if (options_.holdings) view->holdings = options_.holdings();
  if (options_.stalls) view->stalls = options_.stalls();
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

v1::ListTroublesResponse ClusterService::OwnTroubles() const {
  v1::ListTroublesResponse response;
  std::vector<health::Trouble> troubles = health_.Troubles();
  const node::ControllerRole* role = node_->controller();
  if (role != nullptr && role->ready() && node::KnowsStores(*role)) {
    response.set_whole(true);
    health::ClusterView view = node::HealthOf(*role);
    view.quotas = node_->quotas()->Reported();
    view.now_ms = loop_->WallMillis();
    for (const auto& [group, since] : leaderless_) view.leaderless[group] = loop_->Now() - since;
    health::BackgroundView background = node_->background()->View();
    background.schedules = node_->schedules()->List();
    background.undo_from = node_->bulk()->PromisedUndo();
    background.safe_point = node_->jobs()->granted();
    jobs::WaitingJobs waiting = node_->jobs()->Waiting();
    background.waiting_jobs = {waiting.count, waiting.longest.value(), waiting.longest_s};
    health::FillAges(background, &response);
    for (const auto& seen : {health::TroublesOf(view), health::TroublesOf(background, view),
                             health::TroublesOf(node_->standby()->Describe())})
      troubles.insert(troubles.end(), seen.begin(), seen.end());
    troubles = health::Summarize(troubles);
  } else if (node_->identity().version < kProgramClusterVersion &&
             std::chrono::steady_clock::now() - started_at_ > kVersionKnownAfter) {
    // A leader that runs an older release does not know that there is a newer one.
    troubles.push_back(health::MakeTrouble(
        health::TroubleKind::kUpgradeUnfinished, {},
        absl::StrCat("the cluster has version ", node_->identity().version, ", and store ",
                     node_->options().store.value(), " supports version ", kProgramClusterVersion,
                     ": some stores run an older release")));
  }
  for (health::Trouble& trouble : troubles) *response.add_troubles() = std::move(trouble);
  return response;
}

void ClusterService::ListTroubles(v1::ListTroublesRequest* request,
                                  const Answer<v1::ListTroublesResponse>& answer) {
  if (!request->own()) {
    auto survey = std::make_shared<Survey>();
    survey->answer = answer;
    survey->patience = loop_->Now() + kControllerPatience;
    return AskStores(survey);
  }
  v1::ListTroublesResponse response = OwnTroubles();
  answer(absl::OkStatus(), &response);
}

void ClusterService::AskStores(const std::shared_ptr<Survey>& survey) {
  survey->troubles.clear();
  survey->Add(OwnTroubles());
  survey->awaited = 1;
  v1::ListTroublesRequest own;
  own.set_own(true);
  for (const auto& [id, store] : node_->routing().stores()) {
    if (store.gone || id == node_->options().store || store.address.empty()) continue;
    ++survey->awaited;
    if (survey->timed_out.contains(id)) {
      OnStore(survey, id, store.address, survey->timed_out.at(id));
      continue;
    }
    calls_.Start(store.address, &v1::Cluster::Stub::AsyncListTroubles, own, kHealthTimeout,
                 std::bind_front(&ClusterService::OnStore, this, survey, id, store.address));
  }
  FinishSurvey(survey);
}

// A leader gives no view of the cluster if it runs a program without ListTroubles, or while it
// waits for the stores' first reports. Both happen in a rolling upgrade.
void ClusterService::ProbeController(const std::shared_ptr<Survey>& survey) {
  internal::v1::StoreRequest request;
  request.mutable_list_settings();
  node_->caller().ToLeader(shardctrler::kControllerGroup, std::move(request), kHealthTimeout,
                           [survey](const absl::StatusOr<internal::v1::StoreResponse>& response) {
                             survey->has_leader = survey->has_leader || response.ok();
                           });
}

void ClusterService::OnStore(const std::shared_ptr<Survey>& survey, StoreId id,
                             const std::string& address,
                             const absl::StatusOr<v1::ListTroublesResponse>& response) {
  const absl::Status& status = response.status();
  std::string store = absl::StrCat("store ", id.value(), " at ", Printable(address));
  if (status.ok()) {
    survey->Add(*response);
  } else if (absl::IsUnimplemented(status)) {
    survey->troubles.push_back(health::MakeTrouble(
        health::TroubleKind::kUpgradeUnfinished, {},
        absl::StrCat(store, " runs an older release, which does not report health problems")));
  } else {
    if (absl::IsDeadlineExceeded(status)) survey->timed_out.try_emplace(id, status);
    survey->troubles.push_back(health::MakeTrouble(
        health::TroubleKind::kStoreUnreachable, {.store = id},
        absl::StrCat(store, " did not respond: ", std::string(status.message()))));
  }
  FinishSurvey(survey);
}

void ClusterService::FinishSurvey(const std::shared_ptr<Survey>& survey) {
  if (--survey->awaited > 0) return;
  auto finish = [survey] {
    if (!survey->of_leader.whole() && !survey->has_leader) {
      survey->troubles.push_back(
          health::MakeTrouble(health::TroubleKind::kControllerWithoutLeader, {},
                              "none of the responding stores leads the controller"));
    }
    v1::ListTroublesResponse response = survey->of_leader;
    for (health::Trouble& trouble : health::Summarize(survey->troubles))
      *response.add_troubles() = std::move(trouble);
    survey->answer(absl::OkStatus(), &response);
  };
  // A new leader gives its view only after it has waited for the frozen store as well.
  bool waited_for_frozen = survey->has_leader && !survey->timed_out.empty();
  if (survey->of_leader.whole() || waited_for_frozen || loop_->Now() >= survey->patience)
    return finish();
  if (!survey->has_leader && !stopped_) ProbeController(survey);
  Later([this, survey] { AskStores(survey); }, finish, kPause);
}

}  // namespace kvd::service
