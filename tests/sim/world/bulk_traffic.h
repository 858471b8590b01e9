// A client that reads the keys of bulk changes and writes them in transactions.
#pragma once

#include <functional>

#include "tests/sim/harness/sim_session.h"
#include "tests/sim/workloads/bulk_ledger.h"
#include "tests/sim/world/world_report.h"

namespace kvd::sim {

class BulkTraffic {
 public:
  // No values: the read has failed.
  using ReadDone = std::function<void(Timestamp, const std::optional<BulkLedger::Values>&)>;

  // All given outlive it.
  BulkTraffic(SimNetwork* network, Scheduler* scheduler, int stores, BulkLedger* ledger,
              WorldReport* report);

  // Reads all keys at a timestamp; 0: now.
  void Read(Timestamp at, const ReadDone& done);
  // Reads, waits a little, and writes two keys, usually if a range or a key is unchanged.
  void Transact();
  // Calls and transactions in progress.
  int pending() const { return pending_; }

 private:
  void Commit(BulkLedger::Transaction transaction);
  void AddCondition(BulkLedger::Transaction* transaction, v1::BatchRequest* batch);

  Scheduler* const scheduler_;
  BulkLedger* const ledger_;
  WorldReport* const report_;
  SimLoop loop_;
  SimCaller caller_;
  client::Session session_;
  int pending_ = 0;
  uint64_t written_ = 0;
};

}  // namespace kvd::sim
