// A simulated disk for Raft logs: writes take time, complete in order, and what is not complete
// when the machine crashes is lost, but for a prefix that had reached the platter already.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <set>

#include "proto/foundation/runtime/attempt.h"
#include "raft/log/log_recovery.h"
#include "raft/log/log_store.h"
#include "tests/sim/harness/scheduler.h"

namespace kvd::sim {

struct DiskFaults {
  Duration sync_min = std::chrono::microseconds(200);
  Duration sync_max = milliseconds(3);
  double slow_chance = 0;         // of a sync taking up to LogDisk::slowest
  double cold = 0;                // part of the log's entries that is in no cache
  uint64_t bytes_per_second = 0;  // of writes; 0: unlimited
};

// What survives the machine, some of it perhaps damaged.
struct LogDisk {
  struct Group {
    raft::GroupRecord record;  // kept twice, as by the real store: never damaged alone
    std::map<Index, raft::Suspect> entries;
    raft::RetainedLog retained;
    std::set<Index> damaged;  // can't be read

    const raft::EntryPtr* Find(Index index) const;
  };
  std::map<GroupId, Group> groups;
  Duration slowed{};    // each sync takes so much longer
  bool paused = false;  // no sync completes
  std::chrono::milliseconds slowest{1000};
  uint64_t count = 0;  // of writes that reached it, ever

  void Apply(const raft::LogWrite& write);
};

class SimLogStore : public raft::LogStore {
 public:
  SimLogStore(SimLoop* loop, LogDisk* disk, const DiskFaults& faults);

  absl::StatusOr<std::vector<raft::GroupLog>> Load() override;
  void Write(Loop* loop, std::vector<raft::LogWrite> writes, Task done) override;
  std::vector<raft::EntryPtr> Read(GroupId group, Index from, Index end,
                                   size_t bytes_max) const override;

  // The machine loses power: of the writes under way, the first `survivors` reach the disk.
  void Crash(Random& random);
  // Times that a loop had to have entries fetched.
  uint64_t fetches() const { return fetches_; }

 private:
  struct Pending {
    Loop* loop;  // on which `done` is called
    std::vector<raft::LogWrite> writes;
    Task done;
  };
  class ColdLog;
  void Start();
  void Complete();
  // Whether the entry is in memory, or this attempt has had it fetched.
  bool IsThere(GroupId group, Index index) const;

  SimLoop* const loop_;
  LogDisk* const disk_;
  const DiskFaults faults_;
  const std::shared_ptr<const PieceSource> cold_;
  mutable uint64_t fetches_ = 0;
  std::deque<Pending> pending_;
  std::unique_ptr<Timer> timer_;
};

}  // namespace kvd::sim
