// A map function that leaves out bad records by itself and goes on, so that they don't cost the
// task another run. What a record has emitted before it failed is taken back.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "mapreduce/coordinator/state/types.h"
#include "mapreduce/dataflow/aggregate/aggregator.h"
#include "mapreduce/interface/bad_record.h"
#include "mapreduce/interface/function.h"
#include "mapreduce/runner/job_code.h"

namespace kvd::jobs {

// Used by one thread.
class PassingMap final : public mapreduce::MapFunction {
 public:
  // Whether the job permits bad records, and its code keeps nothing from one record for the next: a
  // worker process is gone with the record that it failed on.
  static bool Suits(const JobCode& code);
  // Requires: Suits(*code). `code` outlives it.
  static absl::StatusOr<std::unique_ptr<PassingMap>> Create(const JobCode* code);
  // The same, for those who don't ask what was left out.
  static absl::StatusOr<std::unique_ptr<mapreduce::MapFunction>> Make(const JobCode* code);

  // RESOURCE_EXHAUSTED once there are more bad records than the job permits.
  absl::Status Map(std::span<const mapreduce::Record> batch, mapreduce::Emitter* out) override;
  absl::Status Finish(mapreduce::Emitter* out) override { return function_->Finish(out); }

  // Those that were left out.
  const std::vector<BadRecord>& skipped() const { return skipped_; }

 private:
  // What records emit, until it is known that they are good.
  class Kept final : public mapreduce::Emitter {
   public:
    explicit Kept(const std::optional<mapreduce::AggregatorSpec>& aggregator);
    void Begin(mapreduce::Emitter* out);
    absl::Status Emit(std::string_view key, std::string_view value) override;
    absl::Status EmitNumber(std::string_view key, int64_t value) override;
    void Count(std::string_view counter, int64_t delta) override;
    // Hands everything on.
    absl::Status Give();
    // Some was handed on already, for want of room.
    bool gave() const { return gave_; }

   private:
    struct Pair {
      size_t key_bytes = 0;
      size_t value_bytes = 0;
      int64_t number = 0;
      bool is_number = false;
    };
    absl::Status Add(std::string_view key, std::string_view value, const Pair& pair);

    std::optional<mapreduce::Aggregator> aggregator_;
    mapreduce::Emitter* out_ = nullptr;
    bool gave_ = false;
    std::string bytes_;
    std::vector<Pair> pairs_;
    std::vector<std::pair<std::string, int64_t>> counts_;
  };

  PassingMap(const JobCode* code, std::unique_ptr<mapreduce::MapFunction> function);
  absl::Status MapOne(const mapreduce::Record& record, mapreduce::Emitter* out);
  absl::Status MapAll(std::vector<mapreduce::Record> records, mapreduce::Emitter* out);
  absl::Status Restart();
  absl::Status Skip(mapreduce::BadRecordPayload bad);

  const JobCode* const code_;
  std::unique_ptr<mapreduce::MapFunction> function_;
  Kept kept_;
  std::vector<BadRecord> skipped_;
  size_t key_bytes_ = 0;
};

}  // namespace kvd::jobs
