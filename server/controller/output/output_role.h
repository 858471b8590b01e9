// The controller leader's part in the outputs of jobs. See docs/internals/jobs/output-commit.md.
// Lives on the store's loop.
#pragma once

#include <list>

#include "proto/foundation/runtime/lifetime.h"
#include "server/controller/output/output_change.h"
#include "server/controller/role/leader_role.h"

namespace kvd::node {

class OutputRole : public LeaderRole, public OutputPublisher {
 public:
  // All outlive the role.
  struct Sources {
    Loop* loop;
    shard::DataGroup* group;  // the controller's
    GroupCaller* caller;
    BulkRole* bulk;
    const jobs::State* jobs;
    // The timestamp from which runs publish through this role; 0: none does yet.
    std::function<Timestamp()> since;
  };
  explicit OutputRole(const Sources& sources);
  ~OutputRole() override;

  // `store` outlives the role, and may be null.
  void set_store(JobStore* store) { context_.stager.store = store; }
  // Several times a second.
  void Tick() override;

  bool Handles(const jobs::JobKey& job) const override;
  void Stage(Output output, Done<jobs::Staged> done) override;
  std::string WithCommit(const jobs::JobKey& job, Timestamp at, std::string decision) override;
  void Finish(const jobs::JobKey& job, Done<jobs::Nothing> done) override;
  uint64_t UndoSeconds(const jobs::JobKey& job) const override;

 private:
  const BulkRecord* Find(const jobs::JobKey& job) const;
  void TickSoon();

  shard::DataGroup* const group_;
  const std::function<Timestamp()> since_;
  OutputChange::Context context_;
  Term term_;  // of the changes
  uint64_t last_request_id_ = 0;
  bool tick_posted_ = false;
  std::list<OutputChange> changes_;
  Lifetime lifetime_;
};

}  // namespace kvd::node
