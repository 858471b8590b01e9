// A client that moves amounts between accounts which several shards hold, so that their sum must be
// the same in every snapshot; and counts in two keys at once, which must always be equal, and as
// many as it was told. Or one that holds a key of a range, again and again, but only while no other
// client holds one there.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/lib/session/session.h"
#include "tests/sim/harness/sim_network.h"

namespace kvd::sim {

class Transfers {
 public:
  // Those from this one on hold keys.
  static constexpr Node kFirstHolder = 2110;
  static constexpr int kHolders = 3;

  Transfers(Scheduler* scheduler, SimNetwork* network, Node node, int stores);

  void Start();
  void Stop() { stopped_ = true; }
  bool idle() const { return !busy_; }
  // Checks sum and counters once more. Requires: idle.
  void Audit();

  uint64_t moved() const { return moved_; }      // amounts
  uint64_t refused() const { return refused_; }  // as an account had changed since it was read
  uint64_t audits() const { return audits_; }
  uint64_t held() const { return held_; }  // how often it had a key of the range

 private:
  struct Account {
    int64_t balance = 0;
    uint64_t version = 0;
  };
  using Done = std::function<void(absl::StatusOr<client::ResponseItem>)>;

  void Next();
  void Pause();
  void Ask(client::RequestItem item, Done done);
  // Nothing is found before the accounts are opened.
  void Read(const std::vector<std::string>& keys, std::function<void(std::vector<Account>)> done);
  void Open();
  // Between two accounts: by their versions, or by adding to both.
  void MoveIfUnchanged(const std::string& from, const std::string& to);
  void MoveByAdding(const std::string& from, const std::string& to);
  void Count();
  // Takes a key of the range, if nothing is there and nothing has come since that was seen; or
  // gives it back.
  void Hold();
  void CheckCounters(int64_t one, int64_t other);
  std::vector<std::string> Counters() const;

  const Node node_;
  SimLoop loop_;
  SimCaller caller_;
  client::Session session_;
  bool stopped_ = false;
  bool busy_ = false;
  uint64_t held_ = 0;
  int64_t counted_ = 0;  // for certain
  int64_t tried_ = 0;
  uint64_t moved_ = 0;
  uint64_t refused_ = 0;
  uint64_t audits_ = 0;
  std::unique_ptr<Timer> timer_;
};

}  // namespace kvd::sim
