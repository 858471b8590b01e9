// The functions of one job as they run on this store: built-in ones in this process, others in
// worker processes of their own.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/dataflow/aggregate/aggregator.h"
#include "mapreduce/interface/function.h"
#include "mapreduce/worker/host/guest_session.h"

namespace kvd::jobs {

// An attempt, as its functions know it.
struct CodePlace {
  const mapreduce::GuestHost* guests = nullptr;
  std::string task;  // for messages: map-3.2.1
  // Gets each line that the code prints, from the thread that runs it.
  std::function<void(std::string_view line)> log = {};
  // May be null.
  const std::atomic<bool>* cancelled = nullptr;
  uint64_t log_bytes = 64 << 10;
  std::chrono::milliseconds answer{5'000};
  bool dry_run = false;
};

// The functions are used by the thread that makes them and have an end before it does. Errors that
// blame a record (bad_record.h) are about a record of the input, or of a reduce function a key;
// what is UNAVAILABLE may succeed later or on another store.
class JobCode {
 public:
  JobCode(std::shared_ptr<const JobSpec> spec, const JobLimits& limits, CodePlace place)
      : spec_(std::move(spec)), limits_(limits), place_(std::move(place)) {}

  absl::StatusOr<std::unique_ptr<mapreduce::MapFunction>> Map() const;
  // Null: the job has none.
  absl::StatusOr<std::unique_ptr<mapreduce::ReduceFunction>> Combine() const;
  absl::StatusOr<std::unique_ptr<mapreduce::ReduceFunction>> Reduce() const;
  // The job's own; by ranges with Order::kTotal; else by hash.
  absl::StatusOr<std::unique_ptr<mapreduce::Partitioner>> Partitioner(
      const std::vector<std::string>& splitters) const;

  std::optional<mapreduce::AggregatorSpec> aggregator() const;
  // See mapreduce::ReduceTaskOptions.
  bool reduce_keeps_order() const;
  bool map_is_guest() const { return spec_->map.kind != CodeKind::kBuiltin; }
  const JobSpec& spec() const { return *spec_; }
  const JobLimits& limits() const { return limits_; }
  const CodePlace& place() const { return place_; }

 private:
  mapreduce::GuestSpec GuestSpecOf(const Code& code) const;
  absl::Status CheckHere(const Code& code) const;
  absl::StatusOr<std::unique_ptr<mapreduce::ReduceFunction>> MakeReduce(
      const Code& code, mapreduce::wire::Role role) const;

  const std::shared_ptr<const JobSpec> spec_;
  const JobLimits limits_;
  const CodePlace place_;
};

}  // namespace kvd::jobs
