// Leading: proposals, replication, commit (thesis, 3.5, 3.6.2, 10.2.1).
#include <algorithm>
#include <utility>

#include "proto/foundation/base/check.h"
#include "proto/types/error.h"
#include "raft/core/core.h"

namespace kvd::raft {

absl::StatusOr<Index> Core::Propose(MonotonicTime now, std::string command, Batching batching) {
  SetNow(now);
  if (role_ != Role::kLeader) return absl::UnavailableError("not the leader");
  if (command.size() > options_.proposal_bytes_max) {
    return LimitError("proposal", options_.proposal_bytes_max, command.size(), "bytes");
  }
  // A proposal accepted now would only delay the hand-over.
  if (transfer_target_) return absl::UnavailableError("leadership is being transferred");
  if (uncommitted_bytes_ >= options_.uncommitted_bytes_max) {
    return BusyError("too many bytes are waiting to be committed", 50);
  }
  if (rounds_.IsOverLimit())
    return BusyError("writes are slowed until a replica or the compactions catch up", 100);
  if (batching == Batching::kAlone) {
    AppendAsLeader(EntryType::kCommand, std::move(command));
    return log_.last_index();
  }
  KVD_CHECK(!command.empty());
  if (batching == Batching::kJoin) {
    KVD_CHECK(!open_entry_.empty());
    KVD_CHECK(open_entry_.size() + command.size() <= options_.proposal_bytes_max);
    CountAppended(command.size(), /*command=*/true);
    open_entry_ += command;
  } else {
    CloseEntry();
    CountAppended(Entry::kOverheadBytes + command.size(), /*command=*/true);
    open_entry_ = std::move(command);
  }
  return log_.last_index() + 1;
}

void Core::AppendAsLeader(EntryType type, std::string data) {
  CloseEntry();
  CountAppended(Entry::kOverheadBytes + data.size(), type == EntryType::kCommand);
  AddToLog(type, std::move(data));
}

void Core::CountAppended(size_t bytes, bool command) {
  NoteUse(now_);
  appended_at_ = now_;
  uncommitted_bytes_ += bytes;
  rounds_.Appended(bytes, command);
}

void Core::AddToLog(EntryType type, std::string data) {
  auto entry = std::make_shared<Entry>(Entry{term(), log_.last_index() + 1, type, std::move(data)});
  log_.Append(entry);
  output_.entries.push_back(std::move(entry));
}

void Core::CloseEntry() {
  if (open_entry_.empty()) return;
  // The memory limits of the log count sizes, not capacities.
  open_entry_.shrink_to_fit();
  AddToLog(EntryType::kCommand, std::exchange(open_entry_, {}));
}

bool Core::HoldsBack() const {
  // The target of a transfer needs all entries, even if the leader's own disk is slow.
  if (transfer_target_) return false;
  return role_ == Role::kLeader && rounds_.Hold(log_.stable(), commit_index(), now_);
}

MonotonicTime Core::PacedUntil() const {
  return HoldsBack() && log_.stable() >= rounds_.released() ? rounds_.paced_until() : kLongAgo;
}

void Core::BroadcastAppend() {
  for (auto& [peer, progress] : progress_) {
    if (progress.next() <= rounds_.released())
      MaybeSendAppend(peer, progress, /*send_empty=*/false);
  }
}

// Requires: the term at `previous` is known.
Message Core::AppendAfter(Index previous, ReplicaId to) const {
  Message m = Envelope(MessageType::kAppend, to);
  m.index = previous;
  m.log_term = *log_.RetainedTermAt(previous);
  m.commit = commit_index();
  m.round = round_;
  m.sent_at = now_;
  return m;
}

void Core::SendAppend(Message m, Progress& progress) {
  progress.sent_commit = m.commit;
  m.promise = PromiseToAsk(options_.heartbeat_interval, progress);
  // A leader by its own vote alone has told nobody of its term yet: the vote must be on disk, or
  // the same term could begin anew after a crash, with other entries.
  if (log_.stable() < term_start_) {
    SendAfterPersist(std::move(m));
  } else {
    Send(std::move(m));
  }
}

void Core::SendSnapshot(ReplicaId to, Progress& progress) {
  progress.BecomeSnapshot(log_.start());
  output_.snapshots.push_back({to});
}

// What was sent is not answered: lost, or the follower's disk is busy. It is not sent again before
// that is known: it may wait there.
void Core::AskWhereLogsAgree(ReplicaId to, Progress& progress) {
  Index previous = progress.next() - 1;
  if (!log_.RetainedTermAt(previous)) return SendSnapshot(to, progress);
  SendAppend(AppendAfter(previous, to), progress);
}

void Core::MaybeSendAppend(ReplicaId to, Progress& progress, bool send_empty) {
  while (!progress.IsPaused()) {
    Index previous = progress.next() - 1;
    if (!log_.RetainedTermAt(previous)) return SendSnapshot(to, progress);
    auto entries = log_.Read(progress.next(), rounds_.released() + 1, options_.append_bytes_max);
    // On their way from the disk: the output that is taken once they are there has them.
    if (!entries) return;
    Message m = AppendAfter(previous, to);
    m.entries = *std::move(entries);
    if (m.entries.empty() && progress.next() <= rounds_.released()) {
      // Its own copy, long applied, can't be read: the state has its effects.
      return SendSnapshot(to, progress);
    }
    if (m.entries.empty() && !send_empty) return;
    size_t bytes = 0;
    for (const EntryPtr& entry : m.entries) bytes += entry->Bytes();
    progress.Sent(m.index + m.entries.size(), bytes);
    bool more = !m.entries.empty();
    SendAppend(std::move(m), progress);
    if (!more) return;
    send_empty = false;
  }
}

void Core::NoteUse(MonotonicTime now) {
  last_use_ = now;
  next_heartbeat_ = std::min(next_heartbeat_, now + UntilNext(now, options_.heartbeat_interval));
}

Duration Core::BeatInterval() const {
  Duration busy = options_.heartbeat_interval;
  bool idle = now_ >= last_use_ + options_.idle_after && !configuration().IsJoint() && IsCalm(now_);
  return idle ? busy * std::max<int64_t>(1, options_.election_timeout_min / 3 / busy) : busy;
}

void Core::BroadcastHeartbeat() {
  // Those of all groups at the same time: they travel together.
  Duration interval = BeatInterval();
  next_heartbeat_ = now_ + UntilNext(now_, interval);
  bool lease = KnowsCommitted() && HoldsLease(now_);
  for (auto& [peer, progress] : progress_) {
    Message m = Envelope(MessageType::kHeartbeat, peer);
    // Where nothing else carries the news of a commit, this does.
    m.commit = std::min(commit_index(), progress.match());
    auto term_there = log_.RetainedTermAt(m.commit);
    // A peer on an old copy of its disk holds less than it once did, and maybe other entries. What
    // it can't compare it must not commit: it gets a snapshot, or the next entries, first.
    if (!term_there) m.commit = Index();
    m.log_term = term_there.value_or(Term());
    progress.sent_commit = std::max(progress.sent_commit, m.commit);
    m.round = round_;
    m.sent_at = now_;
    m.promise = PromiseToAsk(interval, progress);
    if (lease) {
      m.closed_index = commit_index();
      m.follower_sent_at = progress.peer_clock;
      m.follower_life = progress.peer_life;
    }
    // As with appends: a term that was begun by the own vote alone may begin anew after a crash.
    bool told = log_.stable() >= term_start_ || configuration().voters.size() > 1;
    told ? Send(std::move(m)) : SendAfterPersist(std::move(m));
  }
}

void Core::NoteRoundTrip(Duration took, Progress& progress) {
  bool first = progress.round_trip == Duration::zero();
  progress.round_trip = first ? took : (progress.round_trip * 3 + took) / 4;
}

void Core::NoteContact(const Message& m, Progress& progress) {
  progress.last_contact = now_;
  progress.acked_sent_at = std::max(progress.acked_sent_at, m.sent_at);
  progress.lease_end = std::max(progress.lease_end, m.sent_at + LeaseFor(m.promise));
  progress.acked_round = std::max(progress.acked_round, m.round);
  progress.peer_clock = m.follower_sent_at;
  progress.peer_life = m.follower_life;
  progress.needs_state = m.needs_state;
  ConfirmReads();
}

void Core::HandleAppendReply(const Message& m) {
  if (role_ != Role::kLeader) return;
  auto it = progress_.find(m.from);
  if (it == progress_.end()) return;
  Progress& progress = it->second;
  NoteContact(m, progress);
  if (m.reject) {
    // Below the hint, skip whole terms of ours that the follower can't have (thesis, 3.5).
    Index hint = log_.FindConflict(m.hint_index, m.hint_term);
    if (progress.Rejected(m.index, hint, m.sent_at, now_)) {
      MaybeSendAppend(m.from, progress, /*send_empty=*/true);
    }
    return;
  }
  if (m.index > log_.last_index()) return;  // can't be: the reply is damaged or of another log
  if (!progress.Acked(m.index, m.sent_at, now_)) return;
  if (!granted_read_leases_.empty()) return EndReadLeases();
  MaybeCommit();
  // Committing a configuration can end this leader's office, or the peer's membership.
  it = progress_.find(m.from);
  if (it != progress_.end()) MaybeFinishTransfer(m.from, it->second);
}

void Core::HandleHeartbeatReply(const Message& m) {
  if (role_ != Role::kLeader) return;
  auto it = progress_.find(m.from);
  if (it == progress_.end()) return;
  Progress& progress = it->second;
  // Answers that come late or twice tell nothing new.
  if (m.sent_at > progress.acked_sent_at) NoteRoundTrip(now_ - m.sent_at, progress);
  NoteContact(m, progress);
  // Asked again with each heartbeat until one has arrived.
  if (m.needs_state) output_.snapshots.push_back({m.from});
  // Something was sent and never answered: an empty append finds out what is missing.
  if (progress.match() >= rounds_.released() || progress.state() == Progress::State::kSnapshot) {
    return;
  }
  if (progress.IsPaused()) return AskWhereLogsAgree(m.from, progress);
  MaybeSendAppend(m.from, progress, /*send_empty=*/true);
}

void Core::MaybeCommit() {
  if (!granted_read_leases_.empty()) return;
  Index quorum = QuorumValue(configuration(), [&](ReplicaId id) {
    if (id == id_) return log_.stable();
    auto it = progress_.find(id);
    return it == progress_.end() ? Index() : it->second.match();
  });
  // Only entries of the own term commit by counting (thesis, 3.6.2).
  if (quorum <= commit_index() || log_.TermAt(quorum) != term()) return;
  for (const EntryPtr& entry : log_.Slice(commit_index() + 1, quorum + 1, ~size_t{0})) {
    if (entry->term != term()) continue;
    uncommitted_bytes_ -= std::min<uint64_t>(uncommitted_bytes_, entry->Bytes());
  }
  hard_state_.commit = quorum;
  rounds_.Committed(quorum, now_);
  OnCommittedConfiguration();
  if (role_ == Role::kLeader && !reads_.empty()) ConfirmReads();
}

void Core::OnSnapshotSent(MonotonicTime now, ReplicaId to, bool installed, Index index) {
  SetNow(now);
  auto it = progress_.find(to);
  if (role_ != Role::kLeader || it == progress_.end()) return;
  if (it->second.state() != Progress::State::kSnapshot) return;
  if (installed && index <= log_.last_index()) {
    it->second.last_contact = now_;  // it responds to no heartbeat during the installation
    it->second.BecomeSnapshot(index);
    it->second.Acked(index, now_, now_);
    MaybeCommit();
  } else {
    it->second.BecomeProbe(now_);
  }
}

}  // namespace kvd::raft
