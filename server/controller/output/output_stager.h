// Stages a job's output in one round of its bulk change: fetches its files, merges them on another
// thread, and sends the blocks to the groups. Lives on the store's loop.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "proto/foundation/runtime/lifetime.h"
#include "server/cluster/bulk/stage_plan.h"
#include "server/cluster/bulk/step_sender.h"
#include "server/cluster/jobs/job_store.h"
#include "server/controller/jobs/output_publisher.h"
#include "server/controller/output/page_fetcher.h"

namespace kvd::node {

// Destroying it stops all work and callbacks; `done` may do so.
class OutputStager {
 public:
  // All outlive the stager. Without a store, the loop merges the rows.
  struct Sources {
    Loop* loop;
    GroupCaller* caller;
    JobStore* store;
  };
  struct Result {
    uint64_t rows = 0;                     // including the descriptors
    std::optional<uint32_t> lost_file;     // if set, the output is not staged
    std::vector<std::string> collections;  // see StagePlan
  };
  // NOT_FOUND: a group has dropped its staged rows, so the change needs a new round.
  using Done = std::function<void(absl::StatusOr<Result>)>;

  // Requires: the change is staging. Never calls back before it returns.
  OutputStager(const Sources& sources, const BulkRecord& record,
               const OutputPublisher::Output& output, const DescriptorRows& descriptors, Done done);

  // By part: the rows that the groups have reported as staged.
  const internal::v1::BulkStagingReport& report() const { return report_; }

 private:
  // Used by the merging thread while `merging_` is set, and otherwise by the loop.
  struct MergeState {
    OutputMerger merger;
    StagePlan plan;
    OutputMerger::Progress progress;
  };

  absl::Status StageDescriptors(const DescriptorRows& descriptors);
  void OnPage(uint32_t file, absl::StatusOr<OutputMerger::Page> page);
  void Continue();
  void OnMerged(const absl::Status& status);
  void Send(StagePlan::Steps steps);
  void Finish(absl::StatusOr<Result> result);

  const Sources sources_;
  const BulkRecord record_;
  Done done_;
  const std::shared_ptr<MergeState> state_;
  size_t first_pages_missing_;
  std::vector<OutputMerger::Page> arrived_;
  std::optional<uint32_t> starved_;
  bool merging_ = false;
  bool merged_ = false;
  uint64_t descriptor_rows_ = 0;
  size_t steps_in_flight_ = 0;
  internal::v1::BulkStagingReport report_;
  StepSender sender_;
  PageFetcher fetcher_;
  Lifetime lifetime_;
};

}  // namespace kvd::node
