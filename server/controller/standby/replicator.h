// A standby's side of replication: asks the primary for offers, runs one round after the other, and
// completes a planned promotion. Exists for one term of the controller's leader, and lives on the
// store's loop.
#pragma once

#include <optional>

#include "proto/foundation/runtime/lifetime.h"
#include "server/controller/standby/offer_call.h"
#include "server/controller/standby/primary_time.h"
#include "server/controller/standby/round_runner.h"

namespace kvd::node {

class Replicator {
 public:
  // `on_progress` is called when there may be more to do.
  Replicator(const StandbyContext* context, std::function<void()> on_progress)
      : context_(*context), on_progress_(std::move(on_progress)) {}

  // Several times a second. `may_pull`: the groups have the current role, and the etcd keyspaces
  // exist.
  void Tick(bool may_pull);

  // Sets the lag, the progress, and the state of the primary.
  void Describe(v1::StandbyStatus* status) const;
  std::optional<uint64_t> PrimaryMillis() const { return time_.Millis(context_.loop->Now()); }
  StandbyProblem problem() const;

 private:
  internal::v1::PrimaryAddress Primary();
  void UpdatePrimaryClock();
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
  PrimaryTime time_;
  const MonotonicTime began_ = context_.loop->Now();
  MonotonicTime asked_at_ = kLongAgo;
  MonotonicTime responded_at_ = kLongAgo;
  MonotonicTime round_asked_at_ = kLongAgo;
  MonotonicTime next_offer_ = kLongAgo;
  MonotonicTime next_checkpoint_ = kLongAgo;
  StandbyProblem problem_;
  Lifetime lifetime_;
};

}  // namespace kvd::node
