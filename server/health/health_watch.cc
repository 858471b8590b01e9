#include "server/health/health_watch.h"

#include <cstdlib>

namespace kvd::health {
namespace {

constexpr Duration kInterval = std::chrono::seconds(1);
// For so long a disk that was short of room is a trouble.
constexpr Duration kDiskShortFor = std::chrono::seconds(30);

}  // namespace

std::string HealthWatch::Lines() const {
  MutexLock lock(&mutex_);
  return lines_;
}

void HealthWatch::Start() {
  timer_.Start(loop_, kInterval, [this] { Look(); });
  Look();
}

void HealthWatch::Look() {
  MonotonicTime now = loop_->Now();
  std::erase_if(known_, [this](const auto& item) { return !host_->Has(item.first); });
  for (GroupId group : host_->groups()) Note(group, now);
  if (host_->DiskOf(self_) != DiskState::kOk) disk_short_at_ = now;
  std::string lines = TroubleLines(Troubles());
  MutexLock lock(&mutex_);
  lines_ = std::move(lines);
}

// Under load a follower always lacks something: it is behind once it lacks what was committed a
// second ago.
void HealthWatch::Note(GroupId group, MonotonicTime now) {
  const raft::Core& core = host_->core(group);
  auto [it, is_new] = known_.try_emplace(group);
  Known& known = it->second;
  if (is_new || host_->LeaderStore(group)) known.led_at = now;
  if (is_new || core.applied_index() >= known.committed) known.applied_at = now;
  if (core.IsLeader()) {
    for (const auto& [id, progress] : core.progress()) {
      bool is_new_peer = known.had_at.count(id) == 0;
      if (is_new_peer || progress.match() >= known.committed) known.had_at[id] = now;
    }
    std::erase_if(known.had_at,
                  [&core](const auto& item) { return core.progress().count(item.first) == 0; });
  } else {
    known.had_at.clear();
  }
  known.committed = core.commit_index();
}

GroupView HealthWatch::ViewOf(GroupId group) const {
  const raft::Core& core = host_->core(group);
  GroupView view;
  view.group = group;
  view.rebuilding = core.NeedsState();
  auto it = known_.find(group);
  if (it == known_.end()) return view;
  const Known& known = it->second;
  MonotonicTime now = loop_->Now();
  if (!host_->LeaderStore(group)) view.leaderless_for = now - known.led_at;
  if (core.applied_index() < known.committed) {
    view.unapplied = core.commit_index() - core.applied_index();
    view.unapplied_for = now - known.applied_at;
  }
  if (!core.IsLeader()) return view;
  for (const auto& [id, progress] : core.progress()) {
    auto had = known.had_at.find(id);
    if (had == known.had_at.end() || progress.match() >= known.committed) continue;
    view.followers.push_back({core.configuration().StoreOf(id),
                              core.commit_index() - progress.match(), now - had->second,
                              progress.state() == raft::Progress::State::kSnapshot});
    for (const raft::CopyProgress& copy : host_->HostOf(group)->Copies()) {
      FollowerView& follower = view.followers.back();
      if (copy.group == group && copy.to == follower.store) follower.copy = copy;
    }
    view.followers.back().voter = core.configuration().IsVoter(id);
  }
  return view;
}

std::vector<Trouble> HealthWatch::Troubles() const {
  StoreView view;
  view.store = self_;
  fill_(&view);
  if (loop_->Now() - disk_short_at_ < kDiskShortFor)
    view.disk_short_ago = loop_->Now() - disk_short_at_;
  for (GroupId group : host_->groups()) view.groups.push_back(ViewOf(group));
  view.sync_wait = host_->SyncWait();
  view.clock_ahead_ms = ClockAheadMillis();
  return Summarize(TroublesOf(view));
}

int64_t HealthWatch::ClockAheadMillis() const {
  int64_t most = 0;
  for (GroupId group : host_->groups()) {
    auto ahead = static_cast<int64_t>(loop_->WallMillis() - host_->MedianWallMillis(group));
    if (std::abs(ahead) > std::abs(most)) most = ahead;
  }
  return most;
}

}  // namespace kvd::health
