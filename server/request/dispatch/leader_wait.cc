#include "server/request/dispatch/leader_wait.h"

#include <algorithm>
#include <utility>

namespace kvd::service {

bool LeaderWait::Add(GroupId group, MonotonicTime until, size_t bytes, Task resume) {
  if (requests_ >= requests_max_ || bytes_ + bytes > bytes_max_) return false;
  Queue& queue = queues_[group];
  queue.requests.push_back(std::move(resume));
  queue.bytes += bytes;
  bytes_ += bytes;
  ++requests_;
  if (until < queue.until) {
    queue.until = until;
    Duration delay = std::max(until - loop_->Now(), Duration::zero());
    queue.timer = loop_->After(delay, [this, group] { Wake(group); });
  }
  return true;
}

void LeaderWait::Wake(GroupId group) {
  if (!queues_.contains(group)) return;
  loop_->Post(lifetime_.Bind([this, group] { Resume(group); }));
}

void LeaderWait::Resume(GroupId group) {
  auto node = queues_.extract(group);
  if (node.empty()) return;
  requests_ -= node.mapped().requests.size();
  bytes_ -= node.mapped().bytes;
  for (Task& resume : node.mapped().requests) resume();
}

void LeaderWait::ResumeAll() {
  while (!queues_.empty()) Resume(queues_.begin()->first);
}

}  // namespace kvd::service
