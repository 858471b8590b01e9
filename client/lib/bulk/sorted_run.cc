#include "client/lib/bulk/sorted_run.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "client/lib/bulk/cooperative_yield.h"

namespace kvd::client {
namespace {

class RunCursor {
 public:
  RunCursor(const SpillFile* file, const SortedRun* run) : file_(file), run_(run) {}

  // False at the end, and after an error, which is stored in `status`.
  bool Next(absl::Status* status) {
    while (!reader_.Next()) {
      if (!reader_.status().ok()) return Corrupt(status);
      if (next_ == run_->blocks.size()) return false;
      const SortedRun::Block& block = run_->blocks[next_++];
      std::string bytes;
      status->Update(file_->Read(block.offset, block.bytes, &bytes));
      if (!status->ok()) return false;
      if (!reader_.Open(bytes).ok()) return Corrupt(status);
    }
    return true;
  }
  const BlockRow& row() const { return reader_.row(); }

 private:
  bool Corrupt(absl::Status* status) const {
    status->Update(absl::DataLossError(
        absl::StrCat("the temporary file is corrupt: ", reader_.status().message())));
    return false;
  }

  const SpillFile* file_;
  const SortedRun* run_;
  size_t next_ = 0;  // block
  RowBlockReader reader_;
};

// Restores a min-heap whose first element has changed. Of equal keys, the later run comes first.
void SiftDown(std::vector<RunCursor*>& heap) {
  auto precedes = [](const RunCursor* a, const RunCursor* b) {
    int order = a->row().key.compare(b->row().key);
    return order != 0 ? order < 0 : a > b;
  };
  for (size_t at = 0, child = 1; child < heap.size(); at = child, child = 2 * at + 1) {
    if (child + 1 < heap.size() && precedes(heap[child + 1], heap[child])) ++child;
    if (!precedes(heap[child], heap[at])) return;
    std::swap(heap[at], heap[child]);
  }
}

}  // namespace

absl::Status RunWriter::Add(const BlockRow& row) {
  YieldToRequestsEvery(128);
  builder_.Add(row);
  ++rows_;
  run_->row_bytes_max = std::max(run_->row_bytes_max, row.key.size() + row.value.size());
  return builder_.full() ? Flush() : absl::OkStatus();
}

absl::Status RunWriter::Flush() {
  if (builder_.empty()) return absl::OkStatus();
  std::string block = builder_.Finish();
  run_->blocks.push_back(
      {file_->size(), static_cast<uint32_t>(block.size()), std::exchange(rows_, 0)});
  return file_->Append(block);
}

absl::Status MergeRuns(const SpillFile& file, std::span<const SortedRun> runs,
                       const RowVisitor& visit, const RowVisitor& overridden) {
  absl::Status status;
  std::vector<RunCursor> cursors;
  cursors.reserve(runs.size());
  std::vector<RunCursor*> heap;
  for (const SortedRun& run : runs) {
    if (cursors.emplace_back(&file, &run).Next(&status)) heap.push_back(&cursors.back());
  }
  // A sorted array is a heap.
  std::sort(heap.begin(), heap.end(), [](const RunCursor* a, const RunCursor* b) {
    return std::pair(a->row().key, b) < std::pair(b->row().key, a);
  });
  std::string last_key;  // no key is empty
  while (status.ok() && !heap.empty()) {
    YieldToRequestsEvery(128);
    const BlockRow& row = heap.front()->row();
    status = row.key == last_key ? overridden(row) : visit(row);
    last_key = row.key;
    if (!heap.front()->Next(&status)) {
      heap.front() = heap.back();
      heap.pop_back();
    }
    if (status.ok()) SiftDown(heap);
  }
  return status;
}

}  // namespace kvd::client
