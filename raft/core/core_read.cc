// Linearizable reads without a log entry: ReadIndex and leases (thesis, 6.4).
#include "raft/core/core.h"

namespace kvd::raft {

bool Core::KnowsCommitted() const {
  return role_ == Role::kLeader && commit_index() >= term_start_;
}

MonotonicTime Core::QuorumSentAt() const {
  return QuorumValue(configuration(), [&](ReplicaId id) {
    if (id == id_) return now_;
    auto it = progress_.find(id);
    return it == progress_.end() ? kLongAgo : it->second.acked_sent_at;
  });
}

bool Core::HoldsLease(MonotonicTime now) const {
  if (!KnowsCommitted() || now < lease_forfeited_until_) return false;
  auto end = QuorumValue(configuration(), [&](ReplicaId id) {
    if (id == id_) return now + options_.lease_duration;
    auto it = progress_.find(id);
    return it == progress_.end() ? kLongAgo : it->second.lease_end;
  });
  return now < end;
}

absl::Status Core::ReadIndex(MonotonicTime now, uint64_t id) {
  SetNow(now);
  if (role_ != Role::kLeader) return absl::UnavailableError("not the leader");
  // All reads that arrive before the next output share one round.
  NoteUse(now);
  reads_.push_back({id, round_ + 1, commit_index()});
  round_wanted_ = true;
  return absl::OkStatus();
}

void Core::StartReadRound() {
  round_wanted_ = false;
  ++round_;
  BroadcastHeartbeat();
  ConfirmReads();
}

void Core::ConfirmReads() {
  // Before the term's first commit the commit index may lag behind what earlier leaders committed.
  if (reads_.empty() || !KnowsCommitted()) return;
  uint64_t confirmed = QuorumValue(configuration(), [&](ReplicaId id) {
    if (id == id_) return round_;
    auto it = progress_.find(id);
    return it == progress_.end() ? uint64_t{0} : it->second.acked_round;
  });
  size_t done = 0;
  while (done < reads_.size() && reads_[done].round <= confirmed) {
    // A read taken before the term's first commit waits for at least that entry.
    output_.reads.push_back({reads_[done].id, std::max(reads_[done].index, term_start_)});
    ++done;
  }
  reads_.erase(reads_.begin(), reads_.begin() + static_cast<ptrdiff_t>(done));
}

void Core::FailReads() {
  for (const PendingRead& read : reads_) output_.failed_reads.push_back(read.id);
  reads_.clear();
  round_wanted_ = false;
}

absl::Status Core::FollowerRead(MonotonicTime now, uint64_t id) {
  SetNow(now);
  bool follows = role_ == Role::kFollower && leader_ && !early_election_ && !removed_;
  if (!short_leases_ || !follows || NeedsState() || NeedsRepair() || !follower_reads_.Accepts(now))
    return absl::UnavailableError("not the leader");
  follower_reads_.Add(id);
  return absl::OkStatus();
}

void Core::RequestReadIndex() {
  Message request = Envelope(MessageType::kReadIndex, leader_);
  // A lease can delay a write, so it is requested only while reads are frequent.
  if (now_ < follower_reads_.last_request() + 2 * options_.read_lease)
    request.promise = options_.read_lease;
  request.round = follower_reads_.StartRequest(now_);
  request.follower_life = life_;
  Send(std::move(request));
}

// Without a lease the follower forwards its reads, which then take a round of heartbeats.
void Core::HandleReadIndex(const Message& m) {
  Message reply = Envelope(MessageType::kReadIndexReply, m.from);
  reply.round = m.round;
  reply.follower_life = m.follower_life;
  reply.reject = !options_.follower_reads || !HoldsLease(now_);
  if (!reply.reject) {
    NoteUse(now_);
    reply.commit = commit_index();
    reply.log_term = term();  // a leader with a lease has committed an entry of its term
    reply.promise = GrantReadLease(m);
  }
  Send(std::move(reply));
}

void Core::HandleReadIndexReply(const Message& m) {
  if (m.follower_life != life_ || m.from != leader_ || follower_reads_.empty()) return;
  bool has_entries = m.commit <= commit_index() || log_.Matches(m.commit, m.log_term);
  if (m.reject || !has_entries) {
    follower_reads_.Fail(&output_.failed_reads);
    return follower_reads_.Suspend(now_);
  }
  CommitTo(m.commit);
  TakeReadLease(m);
  follower_reads_.OnIndex(m.round, m.commit, now_);
  follower_reads_.TakeReady(applied_, &output_.reads);
}

}  // namespace kvd::raft
