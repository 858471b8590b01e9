// The groups of a store spread over a few loops: a host on each, one transport and one log store
// for all. A group stays on its loop; what comes for it from the transport is handed over there.
//
// The store's own loop looks after all of them through this set, while the others stand between two
// tasks (proto/foundation/runtime/loop_gate.h). It calls a group's host as if it were its own;
// callbacks come back to the loop that asked.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "raft/host/host.h"

namespace kvd::raft {

class OutputRelay;

class HostSet : public TransportHandler {
 public:
  // The transport lives on loops[0]. Everything given outlives the set. Requires: at least one
  // loop, none of them running yet, or this being its thread.
  HostSet(std::vector<Loop*> loops, LogStore* log_store, Transport* transport,
          const HostOptions& options);
  ~HostSet() override;

  size_t size() const { return places_.size(); }
  // The leading loops without groups. From eight loops on, the transport is as much work as a
  // share of the groups.
  static size_t TransportOnlyLoops(size_t loops) { return loops >= 8 ? 1 : 0; }
  // Where a group lives. Thread-safe; the host itself belongs to its loop.
  size_t IndexOf(GroupId group) const {
    size_t first = TransportOnlyLoops(places_.size());
    return first + group.value() % (places_.size() - first);
  }
  Loop* LoopOf(GroupId group) const { return places_[IndexOf(group)].loop; }
  Host* HostOf(GroupId group) const { return places_[IndexOf(group)].host.get(); }
  Loop* loop(size_t i) const { return places_[i].loop; }
  Host* host(size_t i) const { return places_[i].host.get(); }

  // Ends the host on loop `i`, answering what still waits. On that loop.
  void Stop(size_t i) { places_[i].host.reset(); }

  void OnMessages(std::vector<GroupMessage> messages) override;
  void OnChunk(StoreId from, SnapshotChunk chunk) override;
  void OnAck(SnapshotAck ack) override;
  void OnUnreachable(StoreId store) override;

  // host_set_all.cc: as Host, for whichever group is named.
  void CreateGroup(GroupId group, ReplicaId replica, const Configuration& configuration, Task done);
  void RemoveGroup(GroupId group, ReplicaId replica, Task done);
  void StopGroup(GroupId group) { HostOf(group)->StopGroup(group); }
  void ChangeMembership(GroupId group, const MembershipChange& change,
                        std::function<void(absl::Status)> done);
  absl::Status TransferLeadership(GroupId group, ReplicaId target) {
    return HostOf(group)->TransferLeadership(group, target);
  }
  bool HandOver(GroupId group) { return HostOf(group)->HandOver(group); }
  void Campaign(GroupId group) { HostOf(group)->Campaign(group); }
  void StandAlone(GroupId group, const Host::AloneRequest& request,
                  std::function<void(absl::Status)> done);
  absl::Status MayStandAlone(GroupId group) const { return HostOf(group)->MayStandAlone(group); }
  bool Has(GroupId group) const { return HostOf(group)->Has(group); }
  const Core& core(GroupId group) const { return HostOf(group)->core(group); }
  StoreId LeaderStore(GroupId group) const { return HostOf(group)->LeaderStore(group); }
  bool AskLeave(GroupId group) { return HostOf(group)->AskLeave(group); }
  void TakeBackAsking(GroupId group) { HostOf(group)->TakeBackAsking(group); }
  bool MayHaveState(GroupId group, ReplicaId peer) const {
    return HostOf(group)->MayHaveState(group, peer);
  }
  uint64_t MedianWallMillis(GroupId group) const { return HostOf(group)->MedianWallMillis(group); }
  size_t pending_proposals(GroupId group) const { return HostOf(group)->pending_proposals(group); }

  // Of all hosts.
  std::vector<GroupId> groups() const;
  void EnableShortLeases();
  void SetDisk(DiskState state);
  void SetPressure(DiskPressure pressure);
  std::vector<CopyProgress> Copies() const;
  DiskState DiskOf(StoreId store) const;
  uint64_t UnappliedBytes() const;
  void NoteStateDamaged();
  std::map<StoreId, Duration> RoundTrips() const;
  Duration SyncWait() const;
  HostCounters counters() const;
  // Called as Host's hooks are, on the loop of each.
  void set_after_turn(const std::function<void()>& after_turn);
  void set_on_unrepairable(const std::function<void(GroupId, Index)>& on_unrepairable);

 private:
  struct Place {
    Loop* loop;
    std::unique_ptr<Host> host;  // null once stopped
  };

  // Runs `f(host)` on the loop of place `i`, unless the host has stopped.
  template <class F>
  void On(size_t i, F f);

  const std::unique_ptr<StoreGathering> gathering_;
  std::unique_ptr<OutputRelay> relay_;  // null with one loop
  std::vector<Place> places_;
};

}  // namespace kvd::raft
