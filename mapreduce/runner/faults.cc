#include "mapreduce/runner/faults.h"

#include <optional>
#include <string>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/emitters.h"
#include "mapreduce/dataflow/files/file.h"
#include "mapreduce/interface/bad_record.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::jobs {
namespace {

// Accepts the pairs that a task's output would accept, and keeps none.
class CheckingEmitter final : public mapreduce::TaskEmitter {
 public:
  explicit CheckingEmitter(const std::optional<mapreduce::AggregatorSpec>& aggregator)
      : TaskEmitter(UINT64_MAX) {
    if (aggregator) aggregator_.emplace(*aggregator);
  }

  absl::Status Emit(std::string_view key, std::string_view value) override {
    absl::Status status = Admit(key.size(), value.size());
    if (!status.ok() || !aggregator_) return status;
    mapreduce::AggregateState state;
    aggregator_->Init(&state);
    status = aggregator_->Add(&state, value);
    aggregator_->Destroy(&state);
    return status;
  }

 private:
  std::optional<mapreduce::Aggregator> aggregator_;
};

}  // namespace

bool BlamesNobody(const absl::Status& status) {
  return status.code() == absl::StatusCode::kInvalidArgument && !mapreduce::BadRecordOf(status) &&
         !mapreduce::IsSystemError(status);
}

absl::Status BlameRecord(const JobCode& code, std::string_view key, const absl::Status& status) {
  std::string where =
      absl::StrCat("job ", Printable(code.spec().name), ", task ", code.place().task);
  return mapreduce::BadRecordError(where,
                                   {std::string(key), std::string(FromAbsl(status.message()))});
}

absl::Status FindFault(const JobCode& code, const absl::Status& refused,
                       std::span<const mapreduce::Record> batch) {
  auto map = code.Map();
  if (!map.ok()) return refused;
  CheckingEmitter checking(code.aggregator());
  for (const mapreduce::Record& record : batch) {
    absl::Status status = (*map)->Map({&record, 1}, &checking);
    if (status.ok()) continue;
    if (!BlamesNobody(status)) return status;
    return BlameRecord(code, record.key, status);
  }
  return refused;
}

}  // namespace kvd::jobs
