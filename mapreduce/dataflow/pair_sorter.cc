#include "mapreduce/dataflow/pair_sorter.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/fold.h"
#include "proto/foundation/encoding/codec.h"

namespace kvd::mapreduce {

class PairSorter::SortedPairs final : public PairStream {
 public:
  explicit SortedPairs(const PairSorter* sorter) : sorter_(*sorter) {}

  bool Next() override {
    if (next_ == sorter_.items_.size()) return false;
    Reader reader(std::string_view(sorter_.pairs_).substr(sorter_.items_[next_++].offset));
    key_ = reader.Bytes();
    value_ = reader.Bytes();
    return true;
  }

 private:
  const PairSorter& sorter_;
  size_t next_ = 0;
};

PairSorter::PairSorter(SpillSpace space) : space_(std::move(space)) {}

std::string_view PairSorter::KeyAt(uint32_t offset) const {
  return Reader(std::string_view(pairs_).substr(offset)).Bytes();
}

absl::Status PairSorter::Add(std::string_view key, std::string_view value) {
  // Offsets have 32 bits.
  const uint64_t bytes_max = std::min<uint64_t>(space_.memory_bytes, 1 << 30);
  if (pairs_.size() + items_.size() * sizeof(SortItem) > bytes_max) {
    if (absl::Status spilled = Spill(); !spilled.ok()) return spilled;
  }
  items_.push_back({0, 0, static_cast<uint32_t>(pairs_.size())});
  Writer writer(&pairs_);
  writer.Bytes(key);
  writer.Bytes(value);
  return absl::OkStatus();
}

absl::Status PairSorter::DrainMemory(const Read& read) {
  if (items_.size() > 1) SortItems(items_, 1, *this);
  SortedPairs sorted(this);
  absl::Status status = read(&sorted);
  pairs_.clear();
  items_.clear();
  return status;
}

absl::Status PairSorter::Spill() {
  if (space_.directory.empty()) {
    return absl::ResourceExhaustedError(absl::StrCat("the values of one key exceed ",
                                                     space_.memory_bytes,
                                                     " B, the limit of a combine function"));
  }
  auto writer = RunWriter::Create(space_.directory, 1, space_.disk);
  if (!writer.ok()) return writer.status();
  PartitionSink sink((*writer)->blocks(), 0);
  absl::Status status = DrainMemory([&sink](PairStream* in) { return CopyPairs(in, &sink); });
  if (!status.ok()) return status;
  auto run = (*writer)->Finish();
  if (!run.ok()) return run.status();
  runs_.push_back(*std::move(run));
  return absl::OkStatus();
}

absl::Status PairSorter::Drain(const Read& read) {
  if (runs_.empty()) return DrainMemory(read);
  if (absl::Status spilled = Spill(); !spilled.ok()) return spilled;
  // The merge needs the memory.
  pairs_.shrink_to_fit();
  items_.shrink_to_fit();
  std::vector<std::unique_ptr<BlockSource>> sources;
  uint64_t run_bytes = 0;
  for (const Run& run : std::exchange(runs_, {})) {
    sources.push_back(run.Partition(0));
    run_bytes += run.info.bytes;
  }
  auto last = [&read](PairStream* in, PairSink* /*out*/) {
    absl::Status status = read(in);
    return in->status().ok() ? status : in->status();
  };
  absl::Status status =
      MergeSources(std::move(sources), {space_.directory, space_.memory_bytes, space_.disk},
                   CopyPairs, last, nullptr);
  space_.disk->Give(run_bytes);
  return status;
}

}  // namespace kvd::mapreduce
