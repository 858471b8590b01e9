#include "proto/archive/chain_hasher.h"

#include <algorithm>

#include "proto/foundation/base/budget.h"

namespace kvd::backup {
namespace {

size_t ChangeBytesOf(const std::string& key) { return 96 + key.size(); }

}  // namespace

ChainHasher::ChainHasher(const std::vector<Link>& chain, uint64_t at, std::vector<KeyRange> ranges)
    : chain_(chain),
      at_(at),
      ranges_(std::move(ranges)),
      pass_{ranges_.front().start, ranges_.back().end},
      hashes_(ranges_.size()) {}

void ChainHasher::Add(const std::string& key, const RowHash& row) {
  auto above = std::partition_point(ranges_.begin() + 1, ranges_.end(),
                                    [&key](const KeyRange& range) { return range.start <= key; });
  AddRowHash(row, &hashes_[static_cast<size_t>(above - ranges_.begin()) - 1]);
}

void ChainHasher::TakeChange(const Row& row) {
  auto [entry, added] = changes_.try_emplace(row.key());
  entry->second = IsLiveAt(row, at_) ? std::optional(HashOf(row)) : std::nullopt;
  if (added) change_bytes_ += ChangeBytesOf(row.key());
  while (change_bytes_ > Budget(size_t{64} << 20, 32 << 10) && changes_.size() > 1) {
    auto highest = std::prev(changes_.end());
    pass_.end = highest->first;
    change_bytes_ -= ChangeBytesOf(highest->first);
    changes_.erase(highest);
  }
}

void ChainHasher::EndPass() {
  for (const auto& [key, row] : changes_) {
    if (row) Add(key, *row);
  }
  changes_.clear();
  change_bytes_ = 0;
  done_ = pass_.end == ranges_.back().end;
  pass_ = {pass_.end, ranges_.back().end};
  link_ = 1;
}

absl::StatusOr<uint64_t> ChainHasher::Step() {
  bool full = link_ == chain_.size();
  if (!reader_) reader_.emplace(chain_[full ? 0 : link_], pass_);
  auto frame = reader_->Next();
  if (!frame.ok()) return frame.status();
  if (*frame == nullptr) {
    reader_.reset();
    ++link_;
    if (full) EndPass();
    return 0;
  }
  for (const Row& row : (*frame)->rows->rows()) {
    if (!pass_.Contains(row.key()) || row.version().version() > at_) continue;
    if (!full) {
      TakeChange(row);
    } else if (IsLiveAt(row, at_) && !changes_.contains(row.key())) {
      Add(row.key(), HashOf(row));
    }
  }
  return (*frame)->bytes;
}

}  // namespace kvd::backup
