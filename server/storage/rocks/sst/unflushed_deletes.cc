#include "server/storage/rocks/sst/unflushed_deletes.h"

#include <algorithm>
#include <utility>

#include "server/storage/mvcc/mvcc_key.h"

namespace kvd::storage {
namespace {

constexpr size_t kGroupIdBytes = kSpacePrefixBytes - 1;
// Further writes widen the span of the last one.
constexpr size_t kTrackedWritesMax = 256;

}  // namespace

// The versions space is the first one of a group.
bool MayHoldVersions(std::string_view first, std::string_view last) {
  return first.size() < kSpacePrefixBytes || !last.starts_with(first.substr(0, kGroupIdBytes)) ||
         static_cast<Space>(first[kGroupIdBytes]) <= Space::kVersions;
}

void UnflushedDeletes::BeginWrite() {
  MutexLock lock(&mutex_);
  ++writing_;
}

void UnflushedDeletes::EndWrite(DeletedSpan span, uint64_t sequence) {
  MutexLock lock(&mutex_);
  --writing_;
  if (sequence <= flushed_) return;
  if (writes_.size() < kTrackedWritesMax) return writes_.push_back({std::move(span), sequence});
  writes_.back().span.Add(span.first, span.last);
  writes_.back().sequence = std::max(writes_.back().sequence, sequence);
}

bool UnflushedDeletes::NoneIn(std::string_view lower, std::string_view upper) const {
  if (lower.size() < kSpacePrefixBytes || upper.empty()) return false;
  if (static_cast<Space>(lower[kGroupIdBytes]) != Space::kVersions) return false;
  if (upper > PrefixEnd(std::string(lower.substr(0, kSpacePrefixBytes)))) return false;
  MutexLock lock(&mutex_);
  return writing_ == 0 && std::ranges::none_of(writes_, [lower, upper](const Write& write) {
           return write.span.first < upper && write.span.last >= lower;
         });
}

void UnflushedDeletes::OnFlushCompleted(rocksdb::DB* /*db*/, const rocksdb::FlushJobInfo& info) {
  MutexLock lock(&mutex_);
  flushed_ = std::max(flushed_, info.largest_seqno);
  std::erase_if(writes_,
                [flushed = flushed_](const Write& write) { return write.sequence <= flushed; });
}

}  // namespace kvd::storage
