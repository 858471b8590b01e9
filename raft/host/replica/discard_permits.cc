#include "raft/host/replica/discard_permits.h"

#include <algorithm>

namespace kvd::raft {

namespace {

constexpr Duration kHeardWithin = std::chrono::seconds(1);

bool IsFollowersReply(const Message& m) {
  return m.type == MessageType::kAppendReply || m.type == MessageType::kHeartbeatReply;
}

}  // namespace

bool DiscardPermits::AskLeave() {
  asks_leave_ = true;
  const Core& core = *replica_.core;
  return core.leader() && core.leader() != core.id() && leave_term_ == core.term();
}

void DiscardPermits::TakeBackAsking() {
  if (!asks_leave_) return;
  asks_leave_ = false;
  leave_term_ = Term();
  ++asks_taken_back_;
}

bool DiscardPermits::MayHaveState(ReplicaId peer) const {
  auto progress = replica_.core->progress().find(peer);
  if (progress == replica_.core->progress().end() || progress->second.needs_state) return false;
  const Peer* known = Known(peer);
  return known == nullptr || !known->damaged;
}

// Null if it was not heard in this term. Of use only while this replica leads.
const DiscardPermits::Peer* DiscardPermits::Known(ReplicaId peer) const {
  auto it = peers_.find(peer);
  return it == peers_.end() || it->second.term != replica_.core->term() ? nullptr : &it->second;
}

void DiscardPermits::Annotate(Message* m) {
  m->state_damaged = replica_.stores.state_damaged();
  if (m->type == MessageType::kHeartbeat) m->leave = LeaveFor(*m);
  if (IsFollowersReply(*m) && asks_leave_) m->leave = AskNumber();
}

void DiscardPermits::OnMessage(const Message& m) {
  const Core& core = *replica_.core;
  if (m.term != core.term()) return;
  if (m.type == MessageType::kHeartbeat && core.leader() == m.from && asks_leave_ &&
      m.leave == AskNumber()) {
    leave_term_ = m.term;
  }
  if (!IsFollowersReply(m) || !core.progress().contains(m.from)) return;
  Peer& peer = peers_[m.from];
  if (peer.term == m.term && m.sent_at < peer.sent_at) return;  // overtaken
  peer = {m.term,          m.sent_at,     replica_.loop->Now(), m.leave,
          m.follower_life, m.needs_state, m.state_damaged};
  if (leave_.to != m.from || m.sent_at <= leave_.given_at) return;
  // It has started again since, and needs nothing any more; or it asks no longer, or anew.
  bool back = m.follower_life != leave_.life && !m.needs_state;
  bool taken_back = m.follower_life == leave_.life && m.leave != leave_.number;
  if (back || taken_back) leave_ = {};
}

// 0, or the number of the receiver's asking, if it may give its state up.
uint64_t DiscardPermits::LeaveFor(const Message& heartbeat) {
  const Core& core = *replica_.core;
  if (!core.IsLeader() || core.term() != heartbeat.term || !core.KnowsCommitted()) return 0;
  if (replica_.stores.state_damaged() || replica_.halted || core.configuration().IsJoint())
    return 0;
  if (leave_.term != core.term() || !core.progress().contains(leave_.to)) leave_ = {};
  const Peer* peer = Known(heartbeat.to);
  if (peer == nullptr || peer->asks == 0 || peer->needs_state) return 0;
  if (leave_.to)
    return leave_.to == heartbeat.to && leave_.number == peer->asks ? leave_.number : 0;
  if (!OthersHaveState(heartbeat.to)) return 0;
  leave_ = {core.term(), heartbeat.to, peer->asks, peer->life, heartbeat.sent_at};
  return leave_.number;
}

// A majority of the voters, or all of those that are left.
bool DiscardPermits::OthersHaveState(ReplicaId without) const {
  const Core& core = *replica_.core;
  const Configuration& configuration = core.configuration();
  auto has_it = [&](const Member& m) {
    if (m.replica == without) return false;
    if (m.replica == core.id()) return true;
    const Peer* peer = Known(m.replica);
    if (peer == nullptr || peer->needs_state) return false;
    // One that lags behind the log needs a snapshot itself.
    return replica_.loop->Now() - peer->heard_at < kHeardWithin &&
           core.progress().at(m.replica).match() >= core.log().retained_start();
  };
  auto have = std::count_if(configuration.voters.begin(), configuration.voters.end(), has_it);
  auto voters = static_cast<ptrdiff_t>(configuration.voters.size());
  return have >= std::min(voters / 2 + 1, voters - (configuration.IsVoter(without) ? 1 : 0));
}

}  // namespace kvd::raft
