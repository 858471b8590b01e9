// Turns the blocks of one StageBlocks call into stage steps. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/cluster/bulk/bulk_record.h"

namespace kvd::node {

// The same blocks and record always give the same steps, so groups recognise a repeated call.
class StagePlan {
 public:
  // A step is at most this large, unless it has only one block.
  static constexpr size_t kStepBytes = 256 << 10;
  struct Step {
    uint32_t part = 0;  // index in the record's parts
    std::string encoded;
  };
  // Each step names the last key of its part's previous step, so they can be sent concurrently.
  using Steps = std::vector<Step>;

  // Requires: the change is staging.
  explicit StagePlan(BulkRecord record);

  // Checks the next block, and cuts it where it crosses from one part to another. INVALID_ARGUMENT
  // if it is malformed, does not follow the previous block, or has a row outside the ranges.
  absl::Status Add(std::string block);
  // Call once, after the last block.
  void Finish();
  // The steps that have been completed since the last call.
  Steps TakeSteps() { return std::exchange(steps_, {}); }
  // The prefixes of possible collections among the rows that the record does not have yet, as many
  // as it can take.
  const std::vector<std::string>& new_collections() const { return new_collections_; }

 private:
  struct Span {
    KeyRange range;
    uint32_t part = 0;
  };
  struct Batch {
    std::vector<CheckedBlock> blocks;
    size_t bytes = 0;
    std::string previous_key;  // the last one of the previous step
  };

  absl::Status Place(std::string block);
  void NoteCollection(std::string_view key);
  absl::StatusOr<const Span*> SpanOf(std::string_view key) const;
  absl::Status Cut(const std::string& block);
  void Append(uint32_t part, CheckedBlock block);
  void Flush(uint32_t part, Batch* batch);

  const BulkRecord record_;
  std::vector<Span> spans_;  // in key order
  size_t added_ = 0;
  std::string last_key_;
  std::map<uint32_t, Batch> batches_;
  Steps steps_;
  std::set<std::string, std::less<>> collections_;  // including those of the record
  size_t collection_bytes_ = 0;
  std::vector<std::string> new_collections_;
};

}  // namespace kvd::node
