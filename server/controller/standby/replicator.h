// A standby's side of replication: asks the primary for offers, runs one round after the other, and
// completes a planned promotion. Exists for one term of the controller's leader, and lives on the
// store's loop.
#pragma once

#include <optional>

#include "proto/foundation/runtime/lifetime.h"
#include "server/controller/standby/round_runner.h"

namespace kvd::node {

// Asks the store at the first address. Calls back in a later task of the loop.
void RequestOffer(const StandbyContext& context, const internal::v1::PrimaryAddress& primary,
                  internal::v1::OfferRequest request,
                  std::function<void(absl::StatusOr<internal::v1::StandbyOffer>)> done);

class Replicator {
 public:
  // `on_progress` is called when there may be more to do.
  Replicator(const StandbyContext* context, std::function<void()> on_progress)
      : context_(*context), on_progress_(std::move(on_progress)) {}

  // Several times a second. `may_pull`: the groups have the current role, and the etcd keyspaces
  // exist.
  void Tick(bool may_pull);

  uint64_t copied_bytes() const { return runner_ ? runner_->bytes() : 0; }
  StandbyProblem problem() const;

 private:
  internal::v1::PrimaryAddress Primary();
  void AskForOffer();
  void OnOffer(const internal::v1::OfferRequest& request, const internal::v1::StandbyOffer& offer);
  absl::Status TakeOffer(const internal::v1::OfferRequest& request,
                         const internal::v1::StandbyOffer& offer, StandbyRecord* record) const;
  void RunRound();
  // Logs a change, unless the epoch changes first. No other call begins meanwhile.
  void Log(StandbyLog::Change change);

  const StandbyContext& context_;
  const std::function<void()> on_progress_;
  std::optional<RoundRunner> runner_;
  bool busy_ = false;  // with an offer
  bool logging_ = false;
  bool history_lost_ = false;  // a group of the primary has said so
  bool caught_up_ = false;     // the last round was short
  size_t address_ = 0;         // the last one that has responded
  MonotonicTime asked_at_ = kLongAgo;
  MonotonicTime round_asked_at_ = kLongAgo;
  MonotonicTime next_offer_ = kLongAgo;
  MonotonicTime next_checkpoint_ = kLongAgo;
  StandbyProblem problem_;
  Lifetime lifetime_;
};

}  // namespace kvd::node
