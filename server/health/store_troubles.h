// What one store sees by itself, without the controller, and the troubles in it. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "proto/foundation/base/share.h"
#include "proto/foundation/runtime/time.h"
#include "proto/types/disk_state.h"
#include "raft/catchup/copy_progress.h"
#include "server/health/trouble_table.h"

namespace kvd::health {

// A group's replica elsewhere, as the group's leader sees it.
struct FollowerView {
  StoreId store;
  uint64_t missing = 0;    // committed entries that it lacks
  Duration behind_for{0};  // since it last had all that was committed a second before; 0: it has
  bool snapshot = false;   // it gets all data anew
  std::optional<raft::CopyProgress> copy = {};
  bool voter = true;
};

struct GroupView {
  GroupId group;
  Duration leaderless_for{0};  // 0: a leader is known
  bool rebuilding = false;     // the replica here waits for its data
  uint64_t unapplied = 0;      // committed entries that are not in the state here
  Duration unapplied_for{0};
  std::vector<FollowerView> followers = {};  // empty unless the replica here leads
};

struct StoreView {
  StoreId store;
  DiskState disk = DiskState::kOk;
  // Near the mark a disk is short of room every few seconds. Since it was; nothing: it was not
  // lately.
  std::optional<Duration> disk_short_ago;
  uint64_t disk_free = 0;      // bytes
  uint64_t disk_needed = 0;    // bytes that must be free before data is accepted again
  std::string damage;          // what was found damaged in the state; empty: nothing
  int64_t clock_ahead_ms = 0;  // of the median of the voters' wall clocks
  std::vector<GroupView> groups;
  struct SetAside {
    GroupId group;
    uint64_t until_ms = 0;  // since the Unix epoch
  };
  std::vector<SetAside> set_aside;
  struct Refusals {
    GroupId group;
    Duration length{0};
    uint64_t count = 0;
    std::string key;
    std::string cause;
  };
  std::vector<Refusals> refusals;  // that have not stopped
  struct Security {
    std::optional<int64_t> certificate_left_s;  // until it or its CA expires; nothing: no TLS
    std::string certificate_problem;  // why the files on disk are not in use; empty: they are
    bool rights_unknown = false;      // clients are refused until the controller answers
    std::string audit_problem;        // why lines were lost lately; empty: none were
    std::string credentials_problem;  // why those for S3 cannot be renewed; empty: they can
    bool exposed = false;             // accepts plain connections beyond loopback
  };
  Security security;
  Duration sync_wait{0};  // the age of the oldest write of the Raft log that is not yet durable
  // The long stalls of the store's loops within the last minute.
  struct Stalls {
    uint64_t count = 0;
    Duration longest{0};
    std::string cause;  // of the longest one
  };
  Stalls stalls;
  std::vector<Holding> holdings;
  std::vector<std::string> damaged_collections;  // that need a repair
};

std::vector<Trouble> TroublesOf(const StoreView& view);

}  // namespace kvd::health
