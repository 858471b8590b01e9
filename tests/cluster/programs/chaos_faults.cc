// What is done to the cluster while a job runs.
#include <signal.h>

#include <map>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "client/tools/admin/cluster_client.h"
#include "proto/foundation/base/check.h"
#include "tests/cluster/jobs/job_fixture.h"
#include "tests/cluster/programs/chaos_jobs.h"

namespace kvd {
namespace {

using std::chrono::milliseconds;

}  // namespace

std::string ChaosJobs::Disturb(Random& random) {
  int store = static_cast<int>(random.Between(1, static_cast<uint64_t>(cluster_.size())));
  switch (random.Below(8)) {
    case 0:
    case 1: return absl::StrCat("kill store ", KillStore(store, random));
    case 2:
      return absl::StrCat("kill controller's leader ",
                          KillStore(ControllerLeader(cluster_), random));
    case 3: return StallStore(store, random);
    case 4: return Split(random);
    case 5: return Move(random);
    case 6: return KillWorkers();
    default: return Merge(random);
  }
}

std::string ChaosJobs::KillStore(int n, Random& random) {
  uint64_t down = random.Below(1'500);
  cluster_.Kill(n);
  std::this_thread::sleep_for(milliseconds(down));
  KVD_CHECK_MSG(cluster_.Start(n), cluster_.Log(n));
  return absl::StrCat(n, " for ", down, " ms");
}

// The processes that run users' code, on all stores.
std::string ChaosJobs::KillWorkers() {
  int killed = 0;
  for (int n = 1; n <= cluster_.size(); ++n) {
    for (pid_t worker : WorkersOf(cluster_, n)) killed += kill(worker, SIGKILL) == 0;
  }
  return absl::StrCat("kill ", killed, " worker processes");
}

// Sometimes for longer than a lease.
std::string ChaosJobs::StallStore(int n, Random& random) {
  uint64_t stalled = random.Chance(0.3) ? random.Between(5'000, 8'000) : random.Below(2'000);
  kill(cluster_.Pid(n), SIGSTOP);
  std::this_thread::sleep_for(milliseconds(stalled));
  kill(cluster_.Pid(n), SIGCONT);
  return absl::StrCat("stop store ", n, " for ", stalled, " ms");
}

std::string ChaosJobs::Begin(const char* what, const v1::BeginRequest& request) {
  auto begun = controller_.Call(&v1::Controller::Stub::Begin, request);
  return absl::StrCat(what, begun.ok() ? "" : " (refused)");
}

std::string ChaosJobs::Split(Random& random) {
  std::string key = absl::StrFormat("text/%07d", random.Below(rows_));
  if (random.Chance(0.3))
    key = absl::StrCat("counts/", std::string(1, static_cast<char>(random.Between('A', 'z'))));
  v1::BeginRequest request;
  request.mutable_split()->set_key(key);
  return Begin(absl::StrCat("split at ", key).c_str(), request);
}

std::string ChaosJobs::Move(Random& random) {
  std::vector<uint64_t> shards = Shards();
  std::vector<uint64_t> groups = Groups();
  if (shards.empty() || groups.empty()) return "move nothing: the map is not told";
  v1::BeginRequest request;
  request.mutable_move()->set_shard_id(shards[random.Below(shards.size())]);
  request.mutable_move()->set_to_group_id(groups[random.Below(groups.size())]);
  return Begin(absl::StrCat("move shard ", request.move().shard_id(), " to group ",
                            request.move().to_group_id())
                   .c_str(),
               request);
}

std::string ChaosJobs::Merge(Random& random) {
  std::vector<uint64_t> shards = Shards();
  if (shards.empty()) return "merge nothing: the map is not told";
  v1::BeginRequest request;
  request.mutable_merge()->set_shard_id(shards[random.Below(shards.size())]);
  return Begin(absl::StrCat("merge shard ", request.merge().shard_id()).c_str(), request);
}

std::vector<std::string> ChaosJobs::AllAddresses() const {
  std::vector<std::string> addresses;
  for (int n = 1; n <= cluster_.size(); ++n) addresses.push_back(cluster_.Address(n));
  return addresses;
}

std::vector<uint64_t> ChaosJobs::Shards() {
  std::vector<uint64_t> shards;
  auto map = controller_.Call(&v1::Controller::Stub::Query, v1::QueryRequest());
  if (!map.ok()) return shards;
  for (const auto& shard : map->shards()) shards.push_back(shard.shard_id());
  return shards;
}

std::vector<uint64_t> ChaosJobs::Groups() {
  std::vector<uint64_t> groups;
  auto all = controller_.Call(&v1::Controller::Stub::ListGroups, v1::ListGroupsRequest());
  if (!all.ok()) return groups;
  for (const auto& group : all->groups()) {
    if (group.group().group_id() != 1 && group.state() == "serving")
      groups.push_back(group.group().group_id());
  }
  return groups;
}

bool ChaosJobs::AwaitWhole() {
  client::ClusterClient caller({}, std::chrono::seconds(2));
  constexpr uint64_t kLagMax = 50;
  auto whole = [&] {
    std::map<uint64_t, std::pair<uint64_t, uint64_t>> applied;  // of each group least and most
    std::map<uint64_t, bool> led;
    for (int n = 1; n <= cluster_.size(); ++n) {
      auto status = caller.StatusOf(cluster_.Address(n));
      if (!status.ok()) return false;
      for (const v1::GroupStatus& group : status->groups()) {
        uint64_t id = group.group_id();
        led[id] = led[id] || group.role() == v1::GroupStatus::LEADER;
        auto [it, first] = applied.try_emplace(id, group.applied_index(), group.applied_index());
        it->second.first = std::min(it->second.first, group.applied_index());
        it->second.second = std::max(it->second.second, group.applied_index());
      }
    }
    for (const auto& [id, least_and_most] : applied) {
      if (!led[id] || least_and_most.second > least_and_most.first + kLagMax) return false;
    }
    return !applied.empty();
  };
  return MiniCluster::Await(whole, 60);
}

}  // namespace kvd
