// One of two simulated clusters, with its clients and the ledger of its versions.
#pragma once

#include "kvd/v1/standby.pb.h"
#include "tests/sim/backup/version_ledger.h"
#include "tests/sim/standby/discard_audit.h"
#include "tests/sim/standby/standby_traffic.h"

namespace kvd::sim {

class Site {
 public:
  // `report` outlives it.
  Site(const WorldOptions& options, StandbyReport* report);

  // Lets its stores reach the other cluster's.
  void Connect(Site* other, Duration delay);
  // One attempt of an operator, through any store. Without a change it returns the status. Runs the
  // world.
  absl::StatusOr<v1::StandbyStatus> Ask(const std::optional<v1::ChangeStandbyRequest>& change = {});
  // The addresses for the other cluster.
  std::vector<std::string> PeerAddresses();

  // Periods with faults and operations alternate with calm ones: under continuous faults, a change
  // of the role would rarely get beyond its first phase.
  void StartFaults();
  void StopFaults();
  void StartClients();
  void StopClients();
  // Waits until the cluster is idle, and has deleted its hidden versions. `verify`: also compares
  // the replicas. Requires: no faults.
  void Settle(bool verify);
  // Waits until all keys with a TTL have expired. Requires: the cluster is a settled primary.
  void AwaitExpiries();
  void CheckDiscards() { discards_.Check(); }
  // The versions that the cluster stores now.
  VersionLedger Stored();
  // The versions that it has stored since the last call.
  VersionLedger TakeLedger();
  // The end of the last discarded interval; 0 without a leader of the controller.
  Timestamp DiscardedUpto();
  // Whether it has been told to follow. Unlike Ask, it does not run the world.
  bool Follows();
  std::string Describe();

  bool HasShortRetention() const { return world_.retention() < std::chrono::seconds(3); }
  World& world() { return world_; }
  StandbyTraffic& traffic() { return traffic_; }

 private:
  void Alternate(bool faults);
  bool HidesVersions();

  Random random_;
  World world_;
  StandbyTraffic traffic_;
  BulkWork bulk_;
  const bool bulk_changes_ = random_.Chance(0.35);
  VersionLedger ledger_;
  DiscardAudit discards_;
  uint64_t period_ = 0;  // numbers the periods
};

}  // namespace kvd::sim
