// Fast failover: a follower's promise to its leader is shorter than the election timeout, and an
// election starts when the promise ends if the leader refuses connections.
#include <algorithm>

#include "raft/core/core.h"

namespace kvd::raft {
namespace {

// Voters start their early elections this fraction of a heartbeat interval apart.
constexpr int kTurnsPerHeartbeat = 5;

}  // namespace

// The lease must last until the reply to the next heartbeat, even if that is late.
Duration Core::PromiseToAsk(Duration beat_interval, const Progress& progress) const {
  if (!short_leases_) return Duration::zero();
  return std::min(beat_interval + options_.heartbeat_interval + 2 * progress.round_trip,
                  options_.election_timeout_min);
}

Duration Core::LeaseFor(Duration promise) const {
  if (promise == Duration::zero() || promise >= options_.election_timeout_min)
    return options_.lease_duration;
  return promise * (options_.lease_duration * 1000 / options_.election_timeout_min) / 1000;
}

Duration Core::HearLeader(const Message& m) {
  if (role_ != Role::kFollower || leader_ != m.from) BecomeFollower(m.term, m.from);
  leader_contact_ = now_;
  early_election_.reset();
  ResetElectionTimer();
  // A restarted replica has forgotten its promise, and waits for one election timeout.
  Duration promise = std::min(m.promise, options_.election_timeout_min);
  Duration length = promise == Duration::zero() ? options_.election_timeout_min : promise;
  promised_until_ = std::max(promised_until_, now_ + length);
  return promise;
}

void Core::OnLeaderUnreachable(MonotonicTime now) {
  SetNow(now);
  if (role_ != Role::kFollower || !leader_ || early_election_) return;
  const std::vector<Member>& voters = configuration().voters;
  auto rank = std::count_if(voters.begin(), voters.end(), [this](const Member& voter) {
    return voter.replica < id_ && voter.replica != leader_;
  });
  Duration delay = rank * options_.heartbeat_interval / kTurnsPerHeartbeat;
  early_election_ = {term(), std::max(now_, promised_until_) + delay};
  follower_reads_.Fail(&output_.failed_reads);
}

// The pre-vote is repeated, because the promises of the other voters may end later.
void Core::MaybeCampaignEarly() {
  if (!early_election_ || now_ < early_election_->next_attempt) return;
  if (term() != early_election_->term) return;
  if (now_ >= leader_contact_ + options_.election_timeout_min) return;
  auto others = static_cast<int64_t>(configuration().voters.size()) - 1;
  early_election_->next_attempt = now_ + others * options_.heartbeat_interval / kTurnsPerHeartbeat;
  MonotonicTime regular = election_deadline_;
  Campaign(now_);
  if (role_ == Role::kPreCandidate) election_deadline_ = regular;
}

// Two pre-candidates that grant each other's request would split the vote. The one with the shorter
// log, or else with the higher ID, withdraws.
void Core::YieldToPreCandidate(const Message& request) {
  if (!early_election_ || role_ != Role::kPreCandidate) return;
  bool same_log = request.log_term == log_.last_term() && request.index == log_.last_index();
  if (same_log && id_ < request.from) return;
  BecomeFollower(term(), ReplicaId());
  early_election_->next_attempt = MonotonicTime::max();
}

bool Core::IsReadyToLead(MonotonicTime now, ReplicaId target) const {
  constexpr uint64_t kLagEntriesMax = 2'000;
  auto it = progress_.find(target);
  return it != progress_.end() && it->second.state() == Progress::State::kReplicate &&
         it->second.match() + kLagEntriesMax >= commit_index() &&
         now < it->second.last_contact + BeatInterval() + options_.heartbeat_interval;
}

MonotonicTime Core::LeaderExpectedBy() const {
  if (IsLeader()) return transferring() ? transfer_deadline_ : kLongAgo;
  if (leader_ && !early_election_) return kLongAgo;
  // A leader that stepped down hears from its successor at once, unless it is partitioned.
  return std::max(leader_contact_ + 2 * options_.election_timeout_min,
                  led_since_ + 2 * options_.heartbeat_interval);
}

}  // namespace kvd::raft
