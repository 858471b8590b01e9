// The highest timestamp that the cluster is known to have issued, at this store: before a group
// here refuses one that lies ahead, the other stores are asked. Lives on the store's loop; groups
// ask from theirs.
#pragma once

#include <atomic>
#include <functional>
#include <set>
#include <vector>

#include "proto/foundation/runtime/lifetime.h"
#include "server/cluster/replicas/groups.h"
#include "server/cluster/routing/group_caller.h"
#include "server/cluster/routing/routing.h"
#include "server/group/replica/cluster_clock.h"

namespace kvd::node {

class IssuedTimestamps : public shard::ClusterClock {
 public:
  // All given outlive it.
  IssuedTimestamps(Loop* loop, const Groups* groups, const client::Routing* routing,
                   GroupCaller* caller, StoreId self)
      : loop_(loop), groups_(groups), routing_(routing), caller_(caller), self_(self) {}

  // What to tell other stores.
  Timestamp Highest() const;
  // Several times a second: for groups on other loops than the store's.
  void Look() {
    seen_ = Issued();
    highest_seen_ = Highest();
  }
  // Before the groups end: they are asked no more.
  void Stop() { stopped_ = true; }
  // Another store knows of this one. From the store's loop, or the one on which messages arrive.
  void Hear(Timestamp issued);

  Timestamp Issued() const override;
  uint64_t AheadMillisMax() const override { return ahead_millis_max_; }
  void Ask(std::function<void(absl::Status)> done) override;

 private:
  using Done = std::function<void(absl::Status)>;
  Timestamp Heard() const { return Timestamp(heard_); }
  void BeginRound();
  void AskSetting();
  void EndRoundIfTold();
  // A group of which no majority has answered: the newest entries may be known to the others alone.
  // 0: there is none.
  GroupId Untold() const;

  Loop* const loop_;
  const Groups* const groups_;
  const client::Routing* const routing_;
  GroupCaller* const caller_;
  const StoreId self_;
  // Issued() and Highest(), when they were looked at last.
  Timestamp seen_;
  Timestamp highest_seen_;
  std::atomic<uint64_t> heard_{0};
  MonotonicTime heard_at_ = kLongAgo;
  uint64_t ahead_millis_max_ = shard::kClientAheadMillisDefault;
  // Those whom the round under way answers, and those that came after it had begun.
  std::vector<Done> waiting_;
  std::vector<Done> next_;
  uint64_t round_ = 0;
  std::set<StoreId> answered_;
  size_t calls_ = 0;  // under way
  bool setting_told_ = false;
  bool stopped_ = false;
  Lifetime lifetime_;
};

}  // namespace kvd::node
