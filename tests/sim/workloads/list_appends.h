// A client whose transactions read lists in keys of several shards, and append to them, if nothing
// of what they have read has changed. What it saw is for check::FindAnomaly.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "client/lib/session/session.h"
#include "client/lib/session/steady_reads.h"
#include "tests/check/dependency_cycles.h"
#include "tests/sim/harness/sim_network.h"

namespace kvd::sim {

class ListAppends {
 public:
  ListAppends(Scheduler* scheduler, SimNetwork* network, Node node, int stores);

  void Start() { Pause(); }
  void Stop() { stopped_ = true; }
  bool idle() const { return !busy_; }
  // Reads all lists. Requires: idle.
  void ReadAll();
  const std::vector<check::ListTransaction>& history() const { return history_; }
  // Transactions that only read, and needed no commit.
  uint64_t read_steadily() const { return read_steadily_; }

 private:
  void Next();
  void Pause();
  struct Reading {
    std::vector<std::string> keys;
    std::set<std::string> appends;
    bool one_by_one = false;
    v1::MultiGetResponse read;  // of the first keys
    client::SteadyReads steady;
    check::ListTransaction transaction;
  };
  void ReadOn(const std::shared_ptr<Reading>& reading);
  // Reads the ones, then appends to the others.
  void Run(const std::set<std::string>& reads, const std::set<std::string>& appends);
  void Commit(const v1::MultiGetResponse& read, const std::set<std::string>& reads,
              const std::set<std::string>& appends, check::ListTransaction transaction);
  void NoteRead(const v1::MultiGetResponse& read, const std::set<std::string>& reads,
                check::ListTransaction transaction);
  uint64_t Now() const;

  Scheduler* const scheduler_;
  const Node node_;
  SimLoop loop_;
  SimCaller caller_;
  client::Session session_;
  bool stopped_ = false;
  bool busy_ = false;
  uint64_t elements_ = 0;
  uint64_t read_steadily_ = 0;
  std::set<std::string> appended_;  // by the last one: to be read by the next
  std::string turn_;                // a key that had changed when it was compared
  std::vector<check::ListTransaction> history_;
  std::unique_ptr<Timer> timer_;
};

}  // namespace kvd::sim
