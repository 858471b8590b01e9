#include "server/storage/layers/segmented_iterator.h"

#include <algorithm>
#include <string>

#include "proto/foundation/base/check.h"

namespace kvd::storage {

SegmentedIterator::SegmentedIterator(std::vector<IterateOptions> segments, Open open)
    : segments_(std::move(segments)), open_(std::move(open)) {
  KVD_CHECK(!segments_.empty());
  for (size_t i = 1; i < segments_.size(); ++i) {
    KVD_CHECK(segments_[i - 1].lower < segments_[i].lower);
    KVD_CHECK(segments_[i - 1].upper == segments_[i].lower);
  }
  it_ = open_(segments_[0]);
}

size_t SegmentedIterator::SegmentOf(std::string_view key) const {
  auto after = std::partition_point(segments_.begin() + 1, segments_.end(),
                                    [key](const IterateOptions& s) { return s.lower <= key; });
  return static_cast<size_t>(after - segments_.begin()) - 1;
}

void SegmentedIterator::Enter(size_t segment) {
  if (segment == segment_) return;
  segment_ = segment;
  it_ = open_(segments_[segment]);
}

void SegmentedIterator::SkipForward() {
  while (!it_->Valid() && segment_ + 1 < segments_.size() && it_->status().ok()) {
    Enter(segment_ + 1);
    it_->Seek(segments_[segment_].lower);
  }
}

void SegmentedIterator::SkipBackward() {
  while (!it_->Valid() && segment_ > 0 && it_->status().ok()) {
    Enter(segment_ - 1);
    it_->SeekForPrev(segments_[segment_].upper);
  }
}

void SegmentedIterator::Seek(std::string_view key) {
  Enter(SegmentOf(key));
  it_->Seek(key);
  SkipForward();
}

void SegmentedIterator::SeekForPrev(std::string_view key) {
  Enter(SegmentOf(key));
  it_->SeekForPrev(key);
  SkipBackward();
}

void SegmentedIterator::Next() {
  it_->Next();
  SkipForward();
}

void SegmentedIterator::Prev() {
  it_->Prev();
  SkipBackward();
}

}  // namespace kvd::storage
