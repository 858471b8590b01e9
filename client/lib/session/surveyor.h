// Asks a client's configured addresses for their clusters and roles, and passes the results to its
// ClusterChoice: docs/internals/clients/failover.md. Lives on its loop.
#pragma once

#include <functional>
#include <memory>

#include "client/lib/session/cluster_choice.h"
#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/loop.h"
#include "proto/network/network.h"

namespace kvd::client {

class Surveyor {
 public:
  // `loop` and `network` outlive it. The network logs in at each address separately. `on_surveyed`
  // runs after each survey, and never within a method of this class.
  Surveyor(Loop* loop, Network* network, SharedChoice choice, std::function<void()> on_surveyed)
      : loop_(loop),
        network_(network),
        choice_(std::move(choice)),
        on_surveyed_(std::move(on_surveyed)) {}

  const ClusterChoice& choice() const { return *choice_; }

  // A request waits for the next survey.
  void Demand() { BeginAfter(milliseconds(100)); }
  // The cluster has shown a sign of a fail-over.
  void Suspect() { BeginAfter(milliseconds(500)); }
  // The client is in use, and its cluster has relatives.
  void Refresh() {
    if (loop_->Now() >= began_ + std::chrono::seconds(10)) Suspect();
  }

 private:
  // Begins a survey this long after the start of the last one, unless one is in progress.
  void BeginAfter(Duration interval);
  void Begin();
  void AskOthers();
  void Ask(const std::string& address);
  void OnOutcome(const std::string& address, absl::StatusOr<v1::LocateResponse> outcome);
  void EndBy(MonotonicTime time);
  void End();

  Loop* const loop_;
  Network* const network_;
  const SharedChoice choice_;
  const std::function<void()> on_surveyed_;
  Survey survey_;
  std::string first_;  // the address that is asked first
  MonotonicTime began_ = kLongAgo;
  MonotonicTime ends_;
  std::unique_ptr<Timer> begin_;
  std::unique_ptr<Timer> ask_others_;
  std::unique_ptr<Timer> end_;  // null unless a survey is in progress
  Lifetime lifetime_;           // of that survey
};

}  // namespace kvd::client
