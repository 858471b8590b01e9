#include "raft/host/replica/log_size.h"

#include <algorithm>

namespace kvd::raft {

namespace {
constexpr uint64_t kMarkBytes = 1 << 20;
}  // namespace

void LogSize::Begin(Index start) {
  total_ = 0;
  marks_ = {{start, 0}};
}

void LogSize::AddEvenly(Index last, uint64_t bytes) {
  Index start = marks_.front().index;
  uint64_t entries = last - start;
  uint64_t marks = std::min({entries, bytes / kMarkBytes + 1, uint64_t{4096}});
  for (uint64_t i = 1; i <= marks; ++i)
    marks_.push_back({start + entries * i / marks, bytes * i / marks});
  total_ = marks_.back().bytes;
}

void LogSize::Add(Index index, uint64_t bytes) {
  // What is replaced counts up to the next mark behind it, since its own end is not known.
  while (marks_.size() > 1 && marks_.back().index >= index) {
    total_ = std::min(total_, marks_.back().bytes);
    marks_.pop_back();
  }
  total_ += bytes;
  if (total_ - marks_.back().bytes >= kMarkBytes) marks_.push_back({index, total_});
}

void LogSize::CutTo(Index start) {
  while (marks_.size() > 1 && marks_[1].index <= start) marks_.pop_front();
}

uint64_t LogSize::BytesBehind(Index index) const {
  auto after = std::partition_point(marks_.begin() + 1, marks_.end(),
                                    [index](const Mark& mark) { return mark.index <= index; });
  return total_ - std::prev(after)->bytes;
}

Index LogSize::PlaceLeaving(uint64_t bytes) const {
  for (const Mark& mark : marks_) {
    if (total_ - mark.bytes <= bytes) return mark.index;
  }
  return marks_.back().index;
}

}  // namespace kvd::raft
