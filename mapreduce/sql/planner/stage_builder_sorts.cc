// The stages of ORDER BY, OFFSET and LIMIT.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/planner/stage_builder.h"

namespace kvd::sql {
namespace {

constexpr uint64_t kAssumedRowBytes = 1 << 10;
// A task of a parallel sort samples its first rows; at least so many in all tasks together.
constexpr uint64_t kSampledRowsMin = 64 << 10;
constexpr uint64_t kSampledRowsOfTaskMin = 4 << 10;
constexpr uint64_t kSampleInterval = 16;

}  // namespace

Stream StageBuilder::Sort(Stream input, const Ordering& ordering, const ColumnSet& needed) {
  Stream out{.bytes = input.bytes, .bounded = input.bounded};
  if (ordering.limit <= memory_bytes_ / kAssumedRowBytes) {
    uint64_t most = ordering.limit * kAssumedRowBytes;
    out.bytes = out.bounded ? std::min(out.bytes, most) : most;
    out.bounded = true;
  }
  ShuffleSink sink{ordering.keys, Carried(input, needed), false,
                   std::min(ordering.offset + ordering.limit, kNoLimit)};
  for (const ExpressionPtr& column : sink.columns) out.layout.push_back(column->number);
  std::string line = ordering.keys.empty() ? "Gather" : "Sort by " + List(ordering.keys);
  bool limited = ordering.limit != kNoLimit;
  if (limited) absl::StrAppend(&line, ", keeping ", sink.limit, " rows");
  uint32_t stage = Shuffle(std::move(input), std::move(sink), line);
  out.shape.inputs = {stage};
  out.code.source = SortedSource{stage, static_cast<uint32_t>(out.layout.size()), ordering.offset,
                                 ordering.limit};
  out.lines = {absl::StrCat("Merge stage ", stage + 1)};
  if (ordering.offset != 0) absl::StrAppend(&out.lines[0], ", offset ", ordering.offset);
  if (limited) absl::StrAppend(&out.lines[0], ", limit ", ordering.limit);
  return out;
}

bool StageBuilder::GainsFromParallelSort(const Stream& input, const Ordering& ordering) const {
  return !ordering.keys.empty() && ordering.offset == 0 && ordering.limit == kNoLimit &&
         !input.grouped && ReducersFor(input.bytes) > 1;
}

// A skewed sample only makes the ranges unequal.
Stream StageBuilder::SortInParallel(Stream input, const Ordering& ordering, const ColumnSet& needed,
                                    uint32_t splitter) {
  const uint32_t ranges = ReducersFor(input.bytes);
  const std::string keys = List(ordering.keys);
  Stream sample = input;
  const uint64_t rows = std::max(kSampledRowsMin / input.shape.tasks, kSampledRowsOfTaskMin);
  sample.code.steps.insert(sample.code.steps.begin(), SampleStep{.rows = rows});
  sample.code.steps.emplace_back(SampleStep{kSampleInterval, rows});
  // The full scan counts the doubts.
  if (auto* scan = std::get_if<ScanSource>(&sample.code.source)) {
    for (ScanColumn& column : scan->columns) column.doubt = ScanColumn::Doubt::kNone;
  }
  const uint32_t sampled = Shuffle(std::move(sample), {ordering.keys}, "Sample " + keys);
  Stream boundaries{
      .shape = {.inputs = {sampled}},
      .code = {SplittersSource{sampled, ranges}},
      .layout = {splitter},
      .lines = {absl::StrCat("Divide stage ", sampled + 1, " into ", ranges, " ranges")}};
  RangeSink sink{{ordering.keys, Carried(input, needed)},
                 Close(std::move(boundaries), SpreadSink(), "Broadcast")};
  Stream out{.bytes = input.bytes, .bounded = input.bounded};
  for (ExpressionPtr& column : sink.shuffle.columns) {
    out.layout.push_back(column->number);
    column = Localize(&input, column);
  }
  Localize(&input, &sink.shuffle.keys);
  input.shape.broadcasts.push_back(sink.splitters);
  std::string line =
      absl::StrCat("Sort by ", keys, ", in the ranges of stage ", sink.splitters + 1);
  const uint32_t stage = Close(std::move(input), std::move(sink), std::move(line));
  out.shape = {.tasks = ranges, .inputs = {stage}};
  out.code.source = SortedSource{stage, static_cast<uint32_t>(out.layout.size())};
  out.lines = {absl::StrCat("Merge stage ", stage + 1)};
  return out;
}

}  // namespace kvd::sql
