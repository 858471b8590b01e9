#include "raft/core/follower_reads.h"

#include <utility>

namespace kvd::raft {
namespace {

// Requests to a distant leader overlap, so that a read does not take two round trips.
constexpr Duration kRequestOverlapAfter = milliseconds(5);
constexpr Duration kApplyWaitMax = milliseconds(20);
constexpr Duration kSuspension = milliseconds(500);

}  // namespace

bool FollowerReads::IsRequestDue(MonotonicTime now) const {
  if (unrequested_.empty()) return false;
  return batches_.empty() || batches_.back().index ||
         now >= batches_.back().since + kRequestOverlapAfter;
}

uint64_t FollowerReads::StartRequest(MonotonicTime now) {
  batches_.push_back({++round_, std::exchange(unrequested_, {}), now, std::nullopt});
  last_request_ = now;
  return round_;
}

std::optional<MonotonicTime> FollowerReads::RequestedAt(uint64_t round) const {
  for (const Batch& batch : batches_) {
    if (batch.round == round && !batch.index) return batch.since;
  }
  return std::nullopt;
}

void FollowerReads::OnIndex(uint64_t round, Index index, MonotonicTime now) {
  for (Batch& batch : batches_) {
    if (batch.round > round) break;
    if (batch.index) continue;
    batch.index = index;
    batch.since = now;
  }
}

void FollowerReads::TakeReady(Index applied, std::vector<ReadState>* ready) {
  while (!batches_.empty() && batches_.front().index && *batches_.front().index <= applied) {
    for (uint64_t id : batches_.front().ids) ready->push_back({id, *batches_.front().index});
    batches_.pop_front();
  }
}

bool FollowerReads::IsOverdue(MonotonicTime now, Duration response_max) const {
  if (batches_.empty()) return false;
  return now >= batches_.front().since + (batches_.front().index ? kApplyWaitMax : response_max);
}

void FollowerReads::Fail(std::vector<uint64_t>* failed) {
  for (const Batch& batch : batches_)
    failed->insert(failed->end(), batch.ids.begin(), batch.ids.end());
  failed->insert(failed->end(), unrequested_.begin(), unrequested_.end());
  batches_.clear();
  unrequested_.clear();
}

void FollowerReads::Suspend(MonotonicTime now) { suspended_until_ = now + kSuspension; }

}  // namespace kvd::raft
