#include "server/backup/agent/chain_merger.h"

#include "proto/archive/row_hash.h"
#include "proto/foundation/base/budget.h"

namespace kvd::backup {
namespace {

size_t MemoryOfChange(const Row& row) {
  return 256 + 2 * row.key().size() + row.version().value().size();
}

}  // namespace

absl::StatusOr<uint64_t> ChainMerger::ReadFrame(const Link& link) {
  if (!reader_) reader_.emplace(link, pass_, segment_);
  // PeekRow stops within a frame only at the end of the pass.
  if (frame_ != nullptr && row_ < frame_->rows->rows_size()) {
    if (!reader_->pending_failure().ok()) return reader_->pending_failure();
    frame_.reset();
  } else {
    auto next = reader_->Next();
    if (!next.ok()) return next.status();
    frame_ = *std::move(next);
  }
  row_ = 0;
  if (frame_ != nullptr) return frame_->stored_bytes;
  reader_.reset();
  if (++segment_ < link.manifest.segments_size()) return 0;
  segment_ = 0;
  ++link_;
  return 0;
}

const Row* ChainMerger::PeekRow() {
  for (; frame_ != nullptr && row_ < frame_->rows->rows_size(); ++row_) {
    const Row& row = frame_->rows->rows(row_);
    if (!pass_.end.empty() && row.key() >= pass_.end) break;
    if (row.key() >= pass_.start && row.version().version() <= at_) return &row;
  }
  return nullptr;
}

void ChainMerger::TakeChange(const Row& row) {
  auto [entry, added] = changes_.try_emplace(row.key());
  if (!added) change_bytes_ -= MemoryOfChange(entry->second);
  // An assignment would keep the memory of a larger value.
  Row(row).Swap(&entry->second);
  change_bytes_ += MemoryOfChange(row);
  while (change_bytes_ > Budget<size_t>(kRestorePassBytes, 32 << 10) && changes_.size() > 1) {
    auto highest = changes_.extract(std::prev(changes_.end()));
    pass_.end = highest.key();
    change_bytes_ -= MemoryOfChange(highest.mapped());
  }
}

void ChainMerger::VisitFirstChange() {
  auto first = changes_.extract(changes_.begin());
  change_bytes_ -= MemoryOfChange(first.mapped());
  if (IsLiveAt(first.mapped(), at_)) visit_(first.mapped());
}

absl::StatusOr<uint64_t> ChainMerger::Step() {
  if (link_ < chain_.size()) {
    for (; const Row* row = PeekRow(); ++row_) TakeChange(*row);
    return ReadFrame(chain_[link_]);
  }
  const Row* row = PeekRow();
  if (row == nullptr && link_ == chain_.size()) return ReadFrame(chain_[0]);
  if (!changes_.empty() && (row == nullptr || changes_.begin()->first <= row->key())) {
    if (row != nullptr && changes_.begin()->first == row->key()) ++row_;
    VisitFirstChange();
  } else if (row != nullptr) {
    ++row_;
    if (IsLiveAt(*row, at_)) visit_(*row);
  } else {
    done_ = pass_.end == end_;
    pass_ = {pass_.end, end_};
    link_ = 1;
  }
  return 0;
}

}  // namespace kvd::backup
