// Knows until when leases last, and ends those that are not kept alive. Works at the leader of the
// group that has the stores' own keys, where each lease has a record (lease_records.h); elsewhere
// it rests. Lives on the dispatcher's loop.
//
// To keep a lease alive writes nothing: its end is in the leader's memory alone. A new leader gives
// each lease its whole time again, so none ends because of an election. Decisions of an
// earlier leader are not carried out any more.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "proto/foundation/base/share.h"
#include "proto/foundation/runtime/lifetime.h"
#include "server/request/lease/attached_keys.h"
#include "server/request/lease/lease_terms.h"
#include "server/request/lease/record_tidying.h"
#include "server/request/protocol/router.h"

namespace kvd::lease {

// The right to end leases: that of the group which has their records, under one leader.
struct Office {
  GroupId group;
  Term term;
  Epoch epoch;  // of the shard, which may have gone and come back

  bool HasLeaderOf(const Office& other) const { return group == other.group && term == other.term; }
};

class LeaseKeeper {
 public:
  using Done = std::function<void(absl::StatusOr<v1::LeaseResponse>)>;
  // Writes are executed only while the office lasts.
  using ExecuteIn =
      std::function<void(const Office&, RequestItem, std::function<void(ResponseItem)>)>;

  // Both outlive it.
  LeaseKeeper(Loop* loop, service::Router* router, ExecuteIn execute, size_t capacity)
      : loop_(loop), router_(router), execute_(std::move(execute)), capacity_(capacity) {}
  // Calls back for all that waits: UNAVAILABLE.
  ~LeaseKeeper();

  // Requires: `group` lives on this loop, and leads. NOT_LEADER if it does not have the leases.
  void Begin(GroupId group, const v1::LeaseRequest& request, Done done);
  // The group leads from now on, or no more, or its shards have changed.
  void Look(GroupId group);
  void LookAgain();
  // Adds the leases by owner.
  void ListHoldings(std::vector<Holding>* out) const;

 private:
  struct Waiting {
    v1::LeaseRequest request;
    Done done;
  };

  static absl::Status Stopping();
  // Whether a group here has the leases: then sets `office`, or, before its leader can answer,
  // nothing.
  bool HasLeases(std::optional<Office>* office) const;
  void Refresh();
  // Reads all records again.
  void BeginAnew();
  void Leave();
  // Reads the records of all leases and their owners.
  void Load();
  void LoadPage(const v1::ScanResponse& page);
  void OnLoaded();
  void Answer(const v1::LeaseRequest& request, const Done& done);
  // PERMISSION_DENIED if the request names a lease of a user other than its restricted caller.
  absl::Status CheckOwner(const v1::LeaseRequest& request) const;
  void Revoke(const v1::LeaseRequest& request, const Done& done);
  Holding HoldingOf(const std::string& owner) const;
  void Grant(const v1::LeaseRequest& request, const Done& done);
  // Writes the records of a new lease if the record that its id has ended has the version
  // `ended_at`; 0: if there is no such record.
  void WriteGrant(const v1::LeaseRequest& request, uint64_t id, uint64_t ended_at,
                  const Done& done);
  void Show(const v1::LeaseRequest& request, const Done& done);
  void ShowKeys(uint64_t id, const Done& done);
  void KeepAlive(const v1::LeaseRequest& request, const Done& done);
  // Calls `then` if this still is the leader, else `done`.
  void Confirm(const Done& done, std::function<void()> then);
  // `done` may be null.
  void End(uint64_t id, Done done);
  void TryToEnd(uint64_t id);
  // Whether the same leader has written the records of `office`, which may have ended: then they
  // may have been read before.
  bool IsStillLeader(const Office& office) const { return office_ && office_->HasLeaderOf(office); }
  void Tell(uint64_t id, v1::LeaseResponse* response) const;
  Execute InOffice() const;
  // Something has to be done then.
  void WakeAt(MonotonicTime at);
  void Wake();

  Loop* const loop_;
  service::Router* const router_;
  const ExecuteIn execute_;
  const size_t capacity_;     // of leases, which their owners share
  std::set<GroupId> groups_;  // on this loop, that have led here
  std::optional<Office> office_;
  uint64_t round_ = 0;  // rises with each office
  bool loaded_ = false;
  LeaseTerms terms_;
  std::set<uint64_t> left_;  // leases whose records are gone, but for those of keys
  std::map<uint64_t, std::vector<Done>> ending_;
  std::vector<uint64_t> again_;             // of those: where a write has failed
  std::unique_ptr<RecordTidying> tidying_;  // once all records are read
  std::deque<Waiting> waiting_;             // for the records to be read
  std::unique_ptr<Timer> timer_;
  MonotonicTime wakes_at_;
  bool looks_ = false;
  Lifetime lifetime_;
};

}  // namespace kvd::lease
