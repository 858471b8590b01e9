// Whether this process and those of other stores may act for their stores. One may not if its store
// was removed, if it runs on an old copy of the data directory, or if it runs beside another
// process of the store (raft/transport/store_copies.h). Lives on the store's loop.
#pragma once

#include <set>

#include "raft/transport/store_copies.h"
#include "server/node/node_context.h"

namespace kvd::node {

class StoreStanding {
 public:
  explicit StoreStanding(const NodeContext& node) : node_(node) {}

  void Start();
  // `reported`: the controller's leader has accepted this store's reports.
  void Tick(bool reported);

  raft::StoreCopies* copies() { return &copies_; }
  bool removed() const { return removed_; }

  bool Admit(StoreId sender, const wire::Who& who);
  // Adds the reason why the sender was not admitted.
  void TellRefused(StoreId sender, const wire::Who& who, wire::StandingResponse* out) const;
  // Another store has refused this process, with the values of TellRefused.
  void HearOfItself(uint64_t log_count, uint64_t other_life);
  void NoteRemoved();

 private:
  // Stores that were asked at one time what they know of this one.
  struct StandingRound {
    size_t asked = 0, ended = 0;
    std::set<StoreId> silent;  // asked, and have not answered
    bool refused = false;      // one knows of later data, or of another process
  };

  void HoldUntilKnown();
  // Ends the hold, except for `silent`, unless a store has ever told of later data.
  void Confirm(const std::set<StoreId>& silent);
  void AskSeeds();
  // Asks some stores, each time others, whether this one and its process count.
  static constexpr size_t kStandingAsked = 16;
  void AskStanding(size_t most = kStandingAsked);
  void TakeStanding(StandingRound& round, StoreId from,
                    const absl::StatusOr<wire::StoreResponse>& answer);

  const NodeContext& node_;
  raft::StoreCopies copies_;
  bool superseded_ = false;                // by a newer copy of itself
  MonotonicTime behind_since_ = kLongAgo;  // first told that others know of more log syncs
  bool removed_ = false;
  MonotonicTime next_standing_ = kLongAgo;
  StoreId standing_after_;  // who was asked last
  MonotonicTime held_until_ = kLongAgo;
  MonotonicTime next_hasty_standing_ = kLongAgo;
};

}  // namespace kvd::node
