// The versions that a cluster and its predecessors have written: the reference for all reads of
// the cluster and of its standby. Copied versions never enter it.
#pragma once

#include "tests/sim/backup/version_ledger.h"
#include "tests/sim/standby/standby_traffic.h"

namespace kvd::sim {

class History {
 public:
  // Adds the versions of the cluster that is its primary.
  void Extend(const VersionLedger& ledger);
  // The history of a standby that has kept the writes up to `kept`, and writes above `promoted`.
  History Fork(Timestamp kept, Timestamp promoted) const;

  // The functions below abort if the check fails. `context` begins the message.

  // Requires: the read is a scan without a limit, or a multi-get.
  void CheckRead(const WorldRead& read, const std::string& context) const;
  void CheckWrite(const StandbyTraffic::Write& write, const std::string& context) const;
  // A cluster stores each live key with its timestamp, and no version of another history.
  void CheckStored(const VersionLedger& stored, const std::string& context) const;
  // For a read whose history is unknown. Requires: it covers all keys.
  static void CheckSum(const WorldRead& read, const std::string& context);

  // The keys that had a TTL at the promotion.
  uint64_t CountInheritedExpiries() const;

 private:
  bool MayBeAbsent(const std::string& key, Timestamp at) const;

  VersionLedger::Versions versions_;
  VersionLedger::Expiries expiries_;
  Timestamp promoted_;
};

}  // namespace kvd::sim
