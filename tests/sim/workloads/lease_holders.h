// A client that grants leases, puts keys with them, keeps them alive or not, and revokes them. A
// key must be there as long as its lease certainly lasts, and must go with it. Lives on a place in
// the scheduler of its own.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/lib/session/session.h"
#include "tests/sim/harness/node_store.h"
#include "tests/sim/harness/scheduler.h"
#include "tests/sim/harness/sim_network.h"

namespace kvd::sim {

class LeaseHolder {
 public:
  LeaseHolder(Scheduler* scheduler, SimNetwork* network, Node node, int stores);

  void Start() { Pause(); }
  void Stop() { stopped_ = true; }
  bool idle() const { return !busy_; }
  // After this time no key of a lease is left, if there are no faults any more.
  MonotonicTime AllEnded() const;
  // Reads all keys until it is idle again: after AllEnded() none may be there. Requires: idle.
  void ReadAll();

  uint64_t granted() const { return granted_; }
  uint64_t revoked() const { return revoked_; }
  // Keys that were read while their leases lasted.
  uint64_t seen() const { return seen_; }

 private:
  struct Held {
    uint64_t id = 0;
    Duration ttl{};
    std::string key;           // that was put with it; empty: not yet
    MonotonicTime sure_until;  // it lasts certainly
  };
  using Answer = std::function<void(const client::ResponseItem&)>;

  void Next();
  void Pause();
  // An error leaves the lease to its end.
  void Submit(client::RequestItem item, Answer done);
  void Grant();
  void Put();
  void KeepAlive();
  void Read();
  // Another key is put with the lease then.
  void Delete();
  // Leaves the lease alone until it is nearly over: no later one makes up for what it lacks.
  void ReadAtLast();
  void Revoke();
  void Leave();
  // Puts a key with a lease that was left, or revoked.
  void PutLate();
  void ReadFrom(size_t place);

  Scheduler* const scheduler_;
  const Node node_;
  SimLoop loop_;
  SimCaller caller_;
  client::Session session_;
  std::optional<Held> held_;
  std::vector<std::string> left_;  // keys whose leases nobody keeps alive any more
  uint64_t former_ = 0;            // a lease; 0: none yet
  bool former_revoked_ = false;
  bool stopped_ = false;
  bool busy_ = false;
  uint64_t granted_ = 0;
  uint64_t late_ = 0;
  uint64_t revoked_ = 0;
  uint64_t seen_ = 0;
  std::unique_ptr<Timer> timer_;
};

}  // namespace kvd::sim
