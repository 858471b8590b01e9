#include "mapreduce/sql/executor/splitters.h"

#include <string>
#include <utility>
#include <vector>

#include "mapreduce/sql/program/row_codec.h"

namespace kvd::sql {

absl::Status RunSource(const SplittersSource& source, TaskContext& task, Consumer* next) {
  // A prefix of a key is a valid boundary too.
  constexpr size_t kSplitterBytesMax = 128;
  constexpr size_t kSampledKeysMax = 8'192;
  std::vector<std::string> sample;
  absl::Status status = task.ReadStages({source.stage}, [&](mapreduce::PairStream* in) {
    for (uint64_t seen = 0, interval = 1; in->Next(); ++seen) {
      if (seen % interval == 0) sample.emplace_back(in->key().substr(0, kSplitterBytesMax));
      if (sample.size() < kSampledKeysMax) continue;
      for (size_t i = 1; i < kSampledKeysMax / 2; ++i) sample[i] = std::move(sample[2 * i]);
      sample.resize(kSampledKeysMax / 2);
      interval *= 2;
    }
    return absl::OkStatus();
  });
  if (!status.ok()) return status;
  RowBuffer rows(1);
  for (const std::string& splitter : mapreduce::ChooseSplitters(sample, source.ranges))
    rows.At(rows.AddRow(), 0) = rows.context().arena.Copy(splitter);
  return rows.Flush(next);
}

absl::StatusOr<mapreduce::RangePartitioner> ReadSplitters(uint32_t stage, TaskContext& task) {
  std::vector<std::string> splitters;
  absl::Status status = task.ReadStages({stage}, [&](mapreduce::PairStream* in) {
    while (in->Next()) {
      Reader reader(in->value());
      const Value splitter = TakeValue(reader);
      if (!reader.Done() || splitter.is_null()) return MalformedRow();
      splitters.emplace_back(splitter.bytes());
    }
    return absl::OkStatus();
  });
  if (!status.ok()) return status;
  return mapreduce::RangePartitioner::Create(std::move(splitters));
}

}  // namespace kvd::sql
