// Clients of the Bulk service in a simulated cluster: they merge, replace, delete, undo, cancel and
// abandon, while other clients use the same keys and the shards of those keys move.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "tests/sim/world/bulk_calls.h"
#include "tests/sim/world/bulk_traffic.h"

namespace kvd::sim {

class World;

class BulkWork {
 public:
  // The world and the report outlive it.
  BulkWork(World* world, WorldReport* report, uint64_t seed, int stores);

  void Start();
  // Begins nothing new. Changes in progress continue to their end.
  void Stop() { working_ = false; }
  bool idle() const { return !working_ && clients_.empty() && traffic_.pending() == 0; }

  BulkLedger& ledger() { return ledger_; }
  std::string Describe() const;

 private:
  enum class Plan { kCommit, kCancel, kAbandon, kCancelDuringCommit };
  struct Client {
    BulkLedger::Change change;
    Plan plan = Plan::kCommit;
    uint64_t timeout_ms = 0;
    v1::ChangeResponse known;  // the latest response; no ID before the first
    uint64_t attempt = 0;      // of the first round
    bool has_rows = false;     // an exclusive change computes them in each round
    size_t staged = 0;
    // A call with an unknown outcome is repeated unchanged.
    v1::StageBlocksRequest staging;
    size_t staging_rows = 0;
    bool commit_sent = false;
    uint64_t call = 0;  // the one in flight; 0: none
    MonotonicTime called = kLongAgo;
    std::string problem;
  };

  void Tick();
  void Disturb();
  void AddClient();
  void DrawRows(uint64_t id, BulkLedger::Change* change);
  void Advance(uint64_t id, NodeStore& store);
  internal::v1::BulkRequest NextRequest(uint64_t id, Client* client);
  void ReadForUndo(uint64_t id);
  void BuildBlocks(Client* client);
  // Null unless the call is the client's latest.
  Client* EndCall(uint64_t id, uint64_t call);
  void OnResponse(uint64_t id, uint64_t call,
                  const absl::StatusOr<internal::v1::BulkResponse>& response);
  void Finish(uint64_t id, const v1::ChangeResponse& response);
  const std::string& AnyKey();

  World* const world_;
  WorldReport* const report_;
  Random random_;
  BulkLedger ledger_;
  BulkTraffic traffic_;
  bool working_ = false;
  uint64_t last_id_ = 0;
  uint64_t last_call_ = 0;
  std::map<uint64_t, Client> clients_;  // by request ID
  BulkLedger::Values earlier_;          // the state that an undo restores
};

}  // namespace kvd::sim
