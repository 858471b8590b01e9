// The client of the bulk change that publishes one job's output: begins the change, stages each
// round and has the ranges locked. The job logs the decision. Lives on the store's loop.
#pragma once

#include <memory>

#include "proto/foundation/runtime/lifetime.h"
#include "server/controller/bulk/bulk_role.h"
#include "server/controller/output/output_stager.h"

namespace kvd::node {

class OutputChange {
 public:
  // All outlive the change.
  struct Context {
    OutputStager::Sources stager;
    BulkRole* bulk;
    const jobs::State* jobs;
  };

  // `request_id` is unique in the cluster.
  OutputChange(const Context* context, uint64_t request_id, OutputPublisher::Output output,
               OutputPublisher::Done<jobs::Staged> done)
      : context_(context),
        request_id_(request_id),
        output_(std::move(output)),
        done_(std::move(done)) {}

  // Follows the record. Call after each command and several times a second.
  void Advance();
  // Whether the result has been reported.
  bool finished() const { return done_ == nullptr; }

 private:
  const BulkRecord* record() const;
  bool IsJobRunning() const;
  void Begin();
  void StartRound(const BulkRecord& record);
  void OnStaged(const absl::StatusOr<OutputStager::Result>& staged);
  // A command that fails ends the change.
  void Propose(BulkCommand command);
  // Cancels the change, unless the result is a commit timestamp.
  void Finish(absl::StatusOr<jobs::Staged> result);

  const Context* const context_;
  const uint64_t request_id_;
  const OutputPublisher::Output output_;
  OutputPublisher::Done<jobs::Staged> done_;
  bool begun_ = false;
  bool recorded_ = false;
  uint64_t round_ = 0;
  MonotonicTime last_progress_ = context_->stager.loop->Now();
  std::unique_ptr<OutputStager> stager_;
  Lifetime lifetime_;
};

}  // namespace kvd::node
