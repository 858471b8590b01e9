// Read leases: while the log does not grow, a follower serves linearizable reads without a round
// trip. The leader commits no new entry until each holder has received one or its lease has ended.
//
// Source: Moraru, Andersen and Kaminsky, "Paxos Quorum Leases", SoCC 2014.
#include <algorithm>

#include "raft/core/core.h"

namespace kvd::raft {

// Before a holder acknowledges a new entry, its log has grown, which ends the lease.
bool Core::HoldsReadLease(MonotonicTime now) const {
  return now < held_read_lease_.end && log_.last_index() == held_read_lease_.index &&
         applied_ == held_read_lease_.index;
}

Duration Core::GrantReadLease(const Message& request) {
  Duration length = std::min(request.promise, options_.read_lease);
  auto peer = progress_.find(request.from);
  // A sole voter that restarts does not wait out its promises, so a learner gets no lease.
  if (peer == progress_.end() || !configuration().IsVoter(request.from)) return Duration::zero();
  bool quiet =
      commit_index() == log_.last_index() && open_entry_.empty() && now_ >= appended_at_ + length;
  bool useful = peer->second.match() == commit_index() && peer->second.round_trip < length / 2;
  if (!quiet || !useful || transferring() || !HoldsLease(now_ + length)) return Duration::zero();
  MonotonicTime& end = granted_read_leases_[request.from];
  end = std::max(end, now_ + length);
  // The leader is a part of its lease's quorum, so it must not vote earlier if it steps down.
  promised_until_ = std::max(promised_until_, end);
  return length;
}

void Core::TakeReadLease(const Message& reply) {
  std::optional<MonotonicTime> requested_at = follower_reads_.RequestedAt(reply.round);
  if (reply.promise > Duration::zero() && requested_at)
    held_read_lease_ = {reply.commit, *requested_at + LeaseFor(reply.promise)};
}

// The commit index stays at the index of the leases until the last of them has ended.
void Core::EndReadLeases() {
  if (granted_read_leases_.empty()) return;
  std::erase_if(granted_read_leases_, [this](const auto& lease) {
    auto holder = progress_.find(lease.first);
    return now_ >= lease.second ||
           (holder != progress_.end() && holder->second.match() > commit_index());
  });
  MaybeCommit();
  auto target = progress_.find(transfer_target_);
  if (target != progress_.end()) MaybeFinishTransfer(target->first, target->second);
}

}  // namespace kvd::raft
