// What the store's own loop asks of groups on other loops, and of all of them.
#include <algorithm>
#include <utility>

#include "proto/foundation/runtime/running_loop.h"
#include "raft/host/host_set.h"

namespace kvd::raft {
namespace {

using StatusDone = std::function<void(absl::Status)>;

// A task may be called once, and not be copied.
Task HomeTask(const Loop* loop, Task done) {
  return [home = ComesHome<>(loop, [shared = std::make_shared<Task>(std::move(done))] {
            (*shared)();
          })] { home(); };
}

}  // namespace

void HostSet::CreateGroup(GroupId group, ReplicaId replica, const Configuration& configuration,
                          Task done) {
  HostOf(group)->CreateGroup(group, replica, configuration,
                             HomeTask(LoopOf(group), std::move(done)));
}

void HostSet::RemoveGroup(GroupId group, ReplicaId replica, Task done) {
  HostOf(group)->RemoveGroup(group, replica, HomeTask(LoopOf(group), std::move(done)));
}

void HostSet::ChangeMembership(GroupId group, const MembershipChange& change, StatusDone done) {
  HostOf(group)->ChangeMembership(group, change,
                                  ComesHome<absl::Status>(LoopOf(group), std::move(done)));
}

void HostSet::StandAlone(GroupId group, const Host::AloneRequest& request, StatusDone done) {
  HostOf(group)->StandAlone(group, request,
                            ComesHome<absl::Status>(LoopOf(group), std::move(done)));
}

std::vector<GroupId> HostSet::groups() const {
  std::vector<GroupId> all;
  for (const Place& place : places_) {
    std::vector<GroupId> ids = place.host->groups();
    all.insert(all.end(), ids.begin(), ids.end());
  }
  std::sort(all.begin(), all.end());
  return all;
}

void HostSet::EnableShortLeases() {
  for (const Place& place : places_) place.host->EnableShortLeases();
}

void HostSet::SetDisk(DiskState state) {
  for (const Place& place : places_) place.host->SetDisk(state);
}

void HostSet::SetPressure(DiskPressure pressure) {
  pressure.spare_bytes /= places_.size();
  for (const Place& place : places_) place.host->SetPressure(pressure);
}

std::vector<CopyProgress> HostSet::Copies() const {
  std::vector<CopyProgress> all;
  for (const Place& place : places_) {
    for (const CopyProgress& copy : place.host->Copies()) all.push_back(copy);
  }
  return all;
}

// Each host hears of the stores that its groups have replicas on.
DiskState HostSet::DiskOf(StoreId store) const {
  DiskState worst = DiskState::kOk;
  for (const Place& place : places_) worst = std::max(worst, place.host->DiskOf(store));
  return worst;
}

uint64_t HostSet::UnappliedBytes() const {
  uint64_t bytes = 0;
  for (const Place& place : places_) bytes += place.host->UnappliedBytes();
  return bytes;
}

void HostSet::NoteStateDamaged() {
  for (const Place& place : places_) place.host->NoteStateDamaged();
}

std::map<StoreId, Duration> HostSet::RoundTrips() const {
  std::map<StoreId, Duration> all;
  for (const Place& place : places_) {
    for (const auto& [store, took] : place.host->RoundTrips()) {
      auto [it, is_new] = all.try_emplace(store, took);
      if (!is_new) it->second = std::min(it->second, took);
    }
  }
  return all;
}

Duration HostSet::SyncWait() const {
  Duration longest{};
  for (const Place& place : places_) longest = std::max(longest, place.host->SyncWait());
  return longest;
}

HostCounters HostSet::counters() const {
  HostCounters all;
  for (const Place& place : places_) all += place.host->counters();
  return all;
}

void HostSet::set_after_turn(const std::function<void()>& after_turn) {
  for (Place& place : places_) place.host->after_turn = after_turn;
}

void HostSet::set_on_unrepairable(const std::function<void(GroupId, Index)>& on_unrepairable) {
  for (Place& place : places_) place.host->on_unrepairable = on_unrepairable;
}

}  // namespace kvd::raft
