// A client of one of two simulated clusters, whatever its role: it writes, transfers amounts
// between accounts in several shards, and reads the present and the past. The history checks its
// results.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tests/sim/standby/standby_report.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {

class StandbyTraffic {
 public:
  // The prefix of the values that have a TTL.
  static constexpr std::string_view kExpiring = "ttl ";
  // The suffix of the accounts' keys. Their sum is 0.
  static constexpr std::string_view kAccount = "-account";

  struct Write {
    std::string key;
    Timestamp version;
    MonotonicTime began;
  };
  // An acknowledged request with a writer's identity.
  struct Repeatable {
    client::RequestItem item;
    Timestamp version;
  };

  // The pointers outlive it.
  StandbyTraffic(World* world, int stores, uint64_t seed, StandbyReport* report);

  void Start();
  void Stop() { timer_.reset(); }
  bool idle() const { return pending_ == 0; }
  // Reads all keys; `at` 0: at the present.
  void ReadAll(Timestamp at = Timestamp());
  // Sends another cluster's request again, which must not be executed twice.
  void Repeat(Repeatable request);

  // Reads and writes a key of a replaced cluster. Neither may succeed.
  void ExpectRefusals();

  bool HasWriteAfter(Timestamp timestamp) const;
  // The acknowledged writes since the last call.
  std::vector<Write> TakeWrites() { return std::exchange(writes_, {}); }
  const std::vector<Write>& writes() const { return writes_; }
  std::optional<Repeatable> TakeRepeatable() { return std::exchange(repeatable_, std::nullopt); }

 private:
  void Next();
  std::string AnyKey();
  void Put(bool expires);
  void Transfer();
  void Submit(client::RequestItem item, const std::string& key);
  void IncrementWithIdentity();
  void Call(const client::RequestItem& item, std::function<void(const v1::WriteResponse&)> applied);

  World& world_;
  StandbyReport& report_;
  const uint64_t seed_;
  SimLoop loop_;
  SimCaller caller_;
  client::Session session_;
  uint64_t count_ = 0;
  int pending_ = 0;
  Timestamp token_;
  std::vector<Write> writes_;
  std::optional<Repeatable> repeatable_;
  std::unique_ptr<Timer> timer_;
};

}  // namespace kvd::sim
