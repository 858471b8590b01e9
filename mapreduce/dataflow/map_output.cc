#include "mapreduce/dataflow/map_output.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/files/memory.h"
#include "mapreduce/dataflow/files/shuffle_file.h"
#include "mapreduce/dataflow/hash_output.h"
#include "mapreduce/dataflow/sort_output.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"

namespace kvd::mapreduce {

absl::Status Validate(const MapOutputOptions& options) {
  if (options.partitions < 1 || options.partitions > kPartitionsMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("partitions is ", options.partitions, ", it must be 1 to ", kPartitionsMax));
  }
  if (options.partitions > 1 && options.partitioner == nullptr) {
    return absl::InvalidArgumentError("partitioner is missing");
  }
  if (options.memory_bytes < kTaskMemoryMin || options.memory_bytes > kTaskMemoryMax) {
    return absl::InvalidArgumentError(absl::StrCat("memory_bytes is ", options.memory_bytes,
                                                   ", it must be ", kTaskMemoryMin, " to ",
                                                   kTaskMemoryMax));
  }
  if (!options.aggregator) return absl::OkStatus();
  if (options.combine != nullptr) {
    return absl::InvalidArgumentError("combine and aggregator are mutually exclusive");
  }
  return Validate(*options.aggregator);
}

absl::StatusOr<std::unique_ptr<MapOutput>> MapOutput::Create(MapOutputOptions options,
                                                             WriteBudget* disk) {
  absl::Status status = Validate(options);
  if (!status.ok()) return status;
  // With what grows beside it.
  status = CheckAddressSpace(2 * options.memory_bytes);
  if (!status.ok()) return status;
  std::unique_ptr<MapOutput> output;
  if (options.aggregator) {
    output = std::make_unique<HashOutput>(std::move(options));
  } else {
    output = std::make_unique<SortOutput>(std::move(options));
  }
  if (disk != nullptr) output->disk_ = disk;
  return output;
}

MapOutput::MapOutput(MapOutputOptions options)
    : TaskEmitter(options.output_bytes), options_(std::move(options)) {}

absl::Status MapOutput::NoPartition(std::string_view key, uint32_t partition) const {
  return absl::InvalidArgumentError(absl::StrCat("the partitioner assigns key ", Printable(key),
                                                 " to partition ", partition, ", there are ",
                                                 options_.partitions));
}

absl::Status MapOutput::PartitionItems(std::span<SortItem> items, const KeyTable& keys) const {
  constexpr size_t kTogether = 4096;
  std::vector<std::string_view> some;
  std::vector<uint32_t> to(kTogether);
  while (!items.empty()) {
    some.clear();
    for (const SortItem& item : items.first(std::min(items.size(), kTogether))) {
      some.push_back(keys.KeyAt(item.offset));
    }
    absl::Status status = options_.partitioner->PartitionsOf(some, options_.partitions, to.data());
    if (!status.ok()) return status;
    for (size_t i = 0; i < some.size(); ++i) {
      if (to[i] >= options_.partitions) return NoPartition(some[i], to[i]);
      items[i].partition = to[i];
    }
    items = items.subspan(some.size());
  }
  return absl::OkStatus();
}

absl::Status MapOutput::Spill() {
  auto writer = RunWriter::Create(options_.directory, options_.partitions, disk_);
  if (!writer.ok()) return writer.status();
  absl::Status status = WriteMemory((*writer)->blocks());
  if (!status.ok()) return status;
  auto run = (*writer)->Finish();
  if (!run.ok()) return run.status();
  ++spilled_;
  runs_.push_back({*std::move(run), 0});
  return MergeRuns();
}

// Each has a file open, of which a process may have so many: the last ones, if all are equally
// large, become one, so that each pair is written once more for each power of kRunsTogether.
absl::Status MapOutput::MergeRuns() {
  constexpr size_t kRunsTogether = 64;
  while (runs_.size() >= kRunsTogether &&
         runs_[runs_.size() - kRunsTogether].merges == runs_.back().merges) {
    auto writer = RunWriter::Create(options_.directory, options_.partitions, disk_);
    if (!writer.ok()) return writer.status();
    std::span<const SpilledRun> last = std::span(runs_).last(kRunsTogether);
    absl::Status status = Merge(last, (*writer)->blocks());
    if (!status.ok()) return status;
    auto run = (*writer)->Finish();
    if (!run.ok()) return run.status();
    int merges = runs_.back().merges + 1;
    for (const SpilledRun& merged : last) disk_->Give(merged.run.info.bytes);
    runs_.resize(runs_.size() - kRunsTogether);
    runs_.push_back({*std::move(run), merges});
  }
  return absl::OkStatus();
}

absl::Status MapOutput::WriteFile(BlockFileWriter* out) {
  if (runs_.empty()) return WriteMemory(out);
  absl::Status status = Spill();
  // What could not be written is there still.
  if (!status.ok()) return status;
  ReleaseMemory();
  return Merge(runs_, out);
}

absl::Status MapOutput::Merge(std::span<const SpilledRun> runs, BlockFileWriter* out) {
  absl::Status status;
  MergeOptions merge{options_.directory, options_.memory_bytes, disk_};
  Fold fold = MergeFold();
  for (uint32_t partition = 0; status.ok() && partition < options_.partitions; ++partition) {
    std::vector<std::unique_ptr<BlockSource>> sources;
    for (const auto& [run, merges] : runs) {
      if (run.info.partitions[partition].records > 0) sources.push_back(run.Partition(partition));
    }
    PartitionSink sink(out, partition);
    if (!sources.empty()) status = MergeSources(std::move(sources), merge, fold, fold, &sink);
  }
  return status;
}

absl::StatusOr<BlockFileInfo> MapOutput::Finish() {
  if (failed_.ok()) failed_ = Flush();
  if (!failed_.ok()) return failed_;
  auto writer = ShuffleFileWriter::Create(options_.path, options_.partitions, disk_);
  if (!writer.ok()) return Fail(writer.status());
  absl::Status status = WriteFile((*writer)->blocks());
  if (status.ok()) status = FinishFunctions();
  if (!status.ok()) return Fail(status);
  return (*writer)->Finish(options_.sync);
}

}  // namespace kvd::mapreduce
