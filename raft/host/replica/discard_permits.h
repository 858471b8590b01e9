// Who may give up a damaged state to fetch another one: one replica of a group at a time, by leave
// of the leader (docs/internals/replication/corruption.md). A leave is worth nothing in another
// term, and only replicas that were heard in the leader's own term count: so what an earlier leader
// allowed, and this one does not know of, can't come to pass any more.
#pragma once

#include <map>

#include "raft/host/replica/replica_state.h"

namespace kvd::raft {

class DiscardPermits {
 public:
  explicit DiscardPermits(ReplicaState* replica) : replica_(*replica) {}

  // See Host.
  bool AskLeave();
  void TakeBackAsking();
  bool MayHaveState(ReplicaId peer) const;

  // Adds the request or the permission to an outgoing message.
  void Annotate(Message* m);
  void OnMessage(const Message& m);

 private:
  // What a follower told last of its state, in the term that it said it in.
  struct Peer {
    Term term;
    MonotonicTime sent_at;  // of what it answered
    MonotonicTime heard_at;
    uint64_t asks = 0;  // the number of its asking for leave; 0: it does not ask
    uint64_t life = 0;
    bool needs_state = false;
    bool damaged = false;
  };
  // Whom this leader lets give its state up, until it has one again.
  struct Leave {
    Term term;
    ReplicaId to;
    uint64_t number = 0;
    uint64_t life = 0;
    MonotonicTime given_at;
  };

  const Peer* Known(ReplicaId peer) const;
  uint64_t AskNumber() const { return replica_.core->life() + asks_taken_back_; }
  uint64_t LeaveFor(const Message& heartbeat);
  bool OthersHaveState(ReplicaId without) const;

  ReplicaState& replica_;
  // To give up a damaged state. Each asking has a number of its own: what allowed an earlier one is
  // worth nothing, however late it comes.
  bool asks_leave_ = false;
  uint64_t asks_taken_back_ = 0;
  Term leave_term_;  // in which it was given
  // Of a leader.
  std::map<ReplicaId, Peer> peers_;
  Leave leave_;
};

}  // namespace kvd::raft
