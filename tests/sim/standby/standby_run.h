// One seed of two clusters under faults. In each reign one cluster follows the other and is then
// promoted; the reads of both and the new primary's versions are checked against the history.
#pragma once

#include <memory>

#include "tests/sim/standby/history.h"
#include "tests/sim/standby/site.h"

namespace kvd::sim {

class StandbyRun {
 public:
  // `report` outlives it.
  StandbyRun(uint64_t seed, bool verbose, StandbyReport* report);

  // Aborts if a check fails.
  void Run();

 private:
  using Status = v1::StandbyStatus;

  // False if the standby must wait for the primary's clock, which is up to an hour behind, or the
  // former primary has received a delayed request to follow, which is valid by now.
  bool RunReign();
  void StartFaults();
  void StopFaults();
  void ScheduleLinkFault();
  // `hasty`: a former primary need not have completed a round.
  bool Follow(bool hasty);
  void AbortPromotion();
  void LoseHistory();
  Status::Promotion Promote(bool planned, bool replaces);
  // The operator tells the cluster with the newer data to follow the other one.
  void ExchangeAddresses(Site* newer, Site* older);
  // Each cluster knows of the other one. False if the former primary follows. Requires: no faults.
  bool CheckRoles(bool replaces);
  void CheckReign(const Status::Promotion& promotion, MonotonicTime promoted);
  // Repeats the request until the status satisfies `done`. The faults end if that takes long.
  Status Insist(Site* site, const std::optional<v1::ChangeStandbyRequest>& change,
                const std::function<bool(const Status&)>& done);
  void Elapse(uint64_t min_ms, uint64_t max_ms);
  void Trace(std::string_view event) const;
  MonotonicTime Now() const { return first_.world().scheduler().now(); }

  const uint64_t seed_;
  const bool verbose_;
  StandbyReport& report_;
  Random random_;
  mutable Site first_;
  Site second_;
  Site* primary_ = &first_;
  Site* standby_ = &second_;
  History history_;  // of the primary
  bool faults_ = false;
  bool may_follow_late_ = false;  // a request with exchanged addresses got no response
  bool holds_cut_ = false;        // the link's faults leave it cut
  // From this time on, the standby has none of its own former data.
  MonotonicTime following_since_;
  Timestamp discarded_upto_;  // of that data
  Timestamp last_promotion_;
};

}  // namespace kvd::sim
