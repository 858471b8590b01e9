#include "mapreduce/runner/job_code.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/files/file.h"
#include "mapreduce/dataflow/partitioners.h"
#include "mapreduce/functions/registry.h"
#include "mapreduce/runner/guarded_map.h"
#include "mapreduce/runner/guest_code.h"
#include "mapreduce/runner/resources/worker_memory.h"
#include "mapreduce/tables/input_tables.h"
#include "mapreduce/tables/table_map.h"
#include "mapreduce/worker/host/guest_functions.h"
#include "mapreduce/worker/host/pipe_functions.h"
#include "mapreduce/worker/host/python_worker.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::jobs {
namespace {

using mapreduce::Emitter;
using mapreduce::GuestReduce;
using mapreduce::Values;
namespace wire = mapreduce::wire;

// Combine and partition functions see emitted keys. An error that blames such a key must not make
// the job skip the input record with that key.
absl::Status NoRecord(const absl::Status& status) {
  if (status.code() != absl::StatusCode::kInvalidArgument || mapreduce::IsSystemError(status)) {
    return status;
  }
  return absl::FailedPreconditionError(status.message());
}

class JobCombine final : public mapreduce::ReduceFunction {
 public:
  explicit JobCombine(std::unique_ptr<mapreduce::ReduceFunction> function)
      : function_(std::move(function)) {}

  absl::Status Reduce(std::string_view key, Values* values, Emitter* out) override {
    return NoRecord(function_->Reduce(key, values, out));
  }
  bool holds_back() const override { return function_->holds_back(); }
  absl::Status Flush(Emitter* out) override { return NoRecord(function_->Flush(out)); }
  absl::Status Finish(Emitter* out) override { return NoRecord(function_->Finish(out)); }

 private:
  const std::unique_ptr<mapreduce::ReduceFunction> function_;
};

class JobPartitioner final : public mapreduce::Partitioner {
 public:
  explicit JobPartitioner(std::unique_ptr<mapreduce::GuestPartitioner> guest)
      : guest_(std::move(guest)) {}

  uint32_t PartitionOf(std::string_view key, uint32_t partitions) const override {
    return guest_->PartitionOf(key, partitions);
  }
  bool wants_batches() const override { return true; }
  absl::Status PartitionsOf(std::span<const std::string_view> keys, uint32_t partitions,
                            uint32_t* to) const override {
    return NoRecord(guest_->PartitionsOf(keys, partitions, to));
  }

 private:
  const std::unique_ptr<mapreduce::GuestPartitioner> guest_;
};

}  // namespace

mapreduce::GuestSpec JobCode::GuestSpecOf(const Code& code) const {
  mapreduce::GuestSpec guest;
  guest.job = spec_->name;
  guest.task = place_.task;
  SetGuestCode(code, &guest);
  if (&code == &spec_->map) guest.tables = GuestTablesOf(*spec_);
  guest.limits.memory_bytes = ShareOf(*spec_, limits_, place_.guests->memory_bytes).limit_bytes;
  guest.limits.memory_lowered = guest.limits.memory_bytes < limits_.memory_bytes;
  guest.limits.cpu_ms = limits_.cpu_ms;
  guest.limits.output_bytes = limits_.output_bytes;
  guest.limits.log_bytes = place_.log_bytes;
  guest.limits.answer = place_.answer;
  if (code.kind == CodeKind::kPython) {
    // A batch has thousands of records, and library calls of a millisecond are common.
    constexpr int kPythonSlowdown = 12;
    if (!place_.dry_run) guest.limits.answer *= kPythonSlowdown;
    guest.python_options = PythonOptions(*spec_, place_.dry_run, limits_.bad_records > 0);
  }
  guest.log = place_.log;
  guest.cancelled = place_.cancelled;
  return guest;
}

// UNAVAILABLE if the worker program is missing: another store may have it.
absl::Status JobCode::CheckHere(const Code& code) const {
  if (code.kind == CodeKind::kPython) {
    absl::Status found = mapreduce::FindPython(*place_.guests).status();
    return found.ok() ? found : absl::UnavailableError(found.message());
  }
  if (code.kind != CodeKind::kNative) return absl::OkStatus();
  auto program = place_.guests->native.Open(code.text);
  if (program.ok()) return absl::OkStatus();
  return absl::UnavailableError(
      absl::StrCat("native worker ", Printable(code.text), ": ", program.status().message()));
}

absl::StatusOr<std::unique_ptr<mapreduce::MapFunction>> JobCode::Map() const {
  const Code& code = spec_->map;
  if (code.kind == CodeKind::kPipe)
    return mapreduce::StartPipeMap(*place_.guests, code.text, GuestSpecOf(code));
  if (code.kind == CodeKind::kBuiltin) {
    GuardedMap::Make make = [spec = spec_] { return MakeTableMap(*spec); };
    auto function = make();
    if (!function.ok()) return function.status();
    return std::make_unique<GuardedMap>(code.text, *std::move(function), std::move(make));
  }
  if (absl::Status status = CheckHere(code); !status.ok()) return status;
  return mapreduce::GuestMap::Start(*place_.guests, GuestSpecOf(code));
}

absl::StatusOr<std::unique_ptr<mapreduce::ReduceFunction>> JobCode::MakeReduce(
    const Code& code, wire::Role role) const {
  if (!code) return nullptr;
  if (code.kind == CodeKind::kBuiltin) return mapreduce::MakeReduce(code.text, code.parameters);
  if (code.kind == CodeKind::kPipe)
    return mapreduce::MakePipeReduce(place_.guests, role, code.text, GuestSpecOf(code));
  if (absl::Status status = CheckHere(code); !status.ok()) return status;
  return GuestReduce::Start(*place_.guests, role, GuestSpecOf(code));
}

absl::StatusOr<std::unique_ptr<mapreduce::ReduceFunction>> JobCode::Combine() const {
  auto function = MakeReduce(spec_->combine, wire::Role::kCombine);
  if (!function.ok() || *function == nullptr) return function;
  return std::make_unique<JobCombine>(*std::move(function));
}

absl::StatusOr<std::unique_ptr<mapreduce::ReduceFunction>> JobCode::Reduce() const {
  return MakeReduce(BindTables(*spec_).reduce, wire::Role::kReduce);
}

absl::StatusOr<std::unique_ptr<mapreduce::Partitioner>> JobCode::Partitioner(
    const std::vector<std::string>& splitters) const {
  const Code& code = spec_->partition;
  if (code.kind == CodeKind::kBuiltin) {
    return absl::NotFoundError(absl::StrCat("there is no built-in partition function ",
                                            Printable(code.text),
                                            "; there are no built-in partition functions"));
  }
  if (code) {
    if (absl::Status status = CheckHere(code); !status.ok()) return status;
    auto guest = mapreduce::GuestPartitioner::Start(*place_.guests, GuestSpecOf(code));
    if (!guest.ok()) return guest.status();
    return std::make_unique<JobPartitioner>(*std::move(guest));
  }
  if (spec_->order != Order::kTotal) return std::make_unique<mapreduce::HashPartitioner>();
  auto ranges = mapreduce::RangePartitioner::Create(splitters);
  if (!ranges.ok()) return ranges.status();
  return std::make_unique<mapreduce::RangePartitioner>(*std::move(ranges));
}

std::optional<mapreduce::AggregatorSpec> JobCode::aggregator() const {
  using mapreduce::AggregatorKind;
  mapreduce::AggregatorSpec out;
  out.wide = spec_->version_2;
  switch (spec_->aggregator) {
    case Aggregator::kNone: return std::nullopt;
    case Aggregator::kSum: out.kind = AggregatorKind::kSum; break;
    case Aggregator::kCount: out.kind = AggregatorKind::kCount; break;
    case Aggregator::kMin: out.kind = AggregatorKind::kMin; break;
    case Aggregator::kMax: out.kind = AggregatorKind::kMax; break;
    case Aggregator::kTopK:
      out.kind = AggregatorKind::kTopK;
      out.top = spec_->top;
      break;
    case Aggregator::kHll: out.kind = AggregatorKind::kHll; break;
  }
  return out;
}

bool JobCode::reduce_keeps_order() const {
  if (spec_->reduce.kind != CodeKind::kBuiltin) return !spec_->reduce;
  auto info = mapreduce::FindFunction(mapreduce::Role::kReduce, spec_->reduce.text);
  return info.ok() && info->keeps_order;
}

}  // namespace kvd::jobs
