#include "client/lib/bulk/row_sorter.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/lib/bulk/cooperative_yield.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::client {

RowSorter::RowSorter(const SorterOptions& options)
    : options_(options), file_(options.directory, options.memory_bytes / 16) {}

absl::Status RowSorter::Add(const BlockRow& row) {
  if (!status_.ok()) return status_;
  YieldToRequestsEvery(64);
  filling_.Add(row);
  sample_.Add(row.key, row.key.size() + row.value.size());
  // Two buffers, each of which may have allocated more than it uses.
  if (filling_.bytes() < options_.memory_bytes / 3) return absl::OkStatus();
  if (!AwaitSpill().ok()) return status_;
  std::swap(filling_, spilling_);
  spill_ = std::async(std::launch::async, [this] { return Spill(&spilling_); });
  return absl::OkStatus();
}

absl::Status RowSorter::AwaitSpill() {
  if (spill_.valid()) status_.Update(spill_.get());
  return status_;
}

RowVisitor RowSorter::Duplicate(uint64_t* count) const {
  return [this, count](const BlockRow& row) {
    ++*count;
    if (options_.last_wins) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat("the key ", Printable(row.key), " occurs more than once in the change"));
  };
}

// Rows above the last run extend it. Sorted input with a few late rows, such as the descriptor of a
// table, therefore gives runs that need no merge.
absl::Status RowSorter::Spill(RowBuffer* buffer) {
  buffer->Sort();
  size_t lower = runs_.empty() ? buffer->size() : buffer->CountUpTo(runs_.back().last_key);
  absl::Status status;
  if (lower < buffer->size()) status = Append(*buffer, lower, buffer->size(), &runs_.back());
  if (status.ok() && lower > 0) status = Append(*buffer, 0, lower, &runs_.emplace_back());
  buffer->Clear();
  return status;
}

absl::Status RowSorter::Append(const RowBuffer& buffer, size_t begin, size_t end, SortedRun* run) {
  if (run->blocks.empty()) run->first_key = buffer.key(begin);
  run->last_key = buffer.key(end - 1);
  RunWriter writer(&file_, run);
  RowVisitor duplicate = Duplicate(&dropped_);
  for (size_t i = begin; i < end; ++i) {
    BlockRow row = buffer.row(i);
    bool overridden = i + 1 < end && buffer.key(i + 1) == row.key;
    absl::Status status = overridden ? duplicate(row) : writer.Add(row);
    if (!status.ok()) return status;
  }
  return writer.Flush();
}

void RowSorter::JoinDisjointRuns() {
  if (runs_.size() < 2) return;
  std::vector<const SortedRun*> sorted;
  sorted.reserve(runs_.size());
  for (const SortedRun& run : runs_) sorted.push_back(&run);
  std::ranges::sort(sorted, {}, &SortedRun::first_key);
  SortedRun joined;
  for (const SortedRun* run : sorted) {
    if (run->first_key <= joined.last_key) return;
    joined.blocks.insert(joined.blocks.end(), run->blocks.begin(), run->blocks.end());
    joined.last_key = run->last_key;
  }
  runs_ = {std::move(joined)};
}

uint64_t RowSorter::compressed_bytes() const {
  uint64_t bytes = 0;
  for (const SortedRun& run : runs_) {
    for (const SortedRun::Block& block : run.blocks) bytes += block.bytes;
  }
  return bytes;
}

absl::Status RowSorter::Finish() {
  if (AwaitSpill().ok()) status_ = Spill(&filling_);
  // An assignment would keep the arenas.
  std::exchange(filling_, {}).Clear();
  std::exchange(spilling_, {}).Clear();
  JoinDisjointRuns();
  if (status_.ok()) status_ = ReduceRuns();
  return status_;
}

absl::Status RowSorter::ReduceRuns() {
  // The longest prefix that can be merged at once: at least two runs.
  auto mergeable = [this](std::span<const SortedRun> runs) {
    size_t count = 0;
    for (size_t bytes = 0; count < runs.size(); ++count) {
      bytes += 2 * kRowBlockBytes + runs[count].row_bytes_max;
      if (count >= 2 && bytes > options_.memory_bytes) break;
    }
    return runs.first(count);
  };
  while (mergeable(runs_).size() < runs_.size()) {
    std::vector<SortedRun> merged;
    for (std::span<const SortedRun> rest = runs_; !rest.empty();) {
      std::span<const SortedRun> group = mergeable(rest);
      rest = rest.subspan(group.size());
      RunWriter writer(&file_, &merged.emplace_back());
      absl::Status status = MergeRuns(
          file_, group, [&](const BlockRow& row) { return writer.Add(row); }, Duplicate(&dropped_));
      if (status.ok()) status = writer.Flush();
      if (!status.ok()) return status;
    }
    runs_ = std::move(merged);
  }
  return absl::OkStatus();
}

absl::Status RowSorter::ForEachRow(const RowVisitor& visit) {
  skipped_ = 0;
  return MergeRuns(file_, runs_, visit, Duplicate(&skipped_));
}

absl::Status RowSorter::ForEachBlock(const BlockVisitor& visit) {
  if (runs_.size() == 1) {
    for (const SortedRun::Block& block : runs_[0].blocks) {
      YieldToRequests();
      std::string bytes;
      absl::Status status = file_.Read(block.offset, block.bytes, &bytes);
      if (status.ok()) status = visit(std::move(bytes), block.rows);
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }
  return EncodeBlocks([this](const RowVisitor& add) { return ForEachRow(add); }, visit);
}

absl::Status EncodeBlocks(const std::function<absl::Status(const RowVisitor&)>& rows,
                          const RowSorter::BlockVisitor& visit) {
  RowBlockBuilder builder;
  uint64_t count = 0;
  absl::Status status = rows([&](const BlockRow& row) {
    builder.Add(row);
    ++count;
    return builder.full() ? visit(builder.Finish(), std::exchange(count, 0)) : absl::OkStatus();
  });
  return status.ok() && count > 0 ? visit(builder.Finish(), count) : status;
}

}  // namespace kvd::client
