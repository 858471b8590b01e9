#include "server/etcd/api/keyspace_client.h"

#include <algorithm>

#include "proto/foundation/base/limits.h"
#include "proto/items/items.h"
#include "proto/types/error.h"
#include "proto/types/error_rules.h"
#include "server/group/etcd/errors.h"

namespace kvd::etcd {
namespace {

constexpr Duration kRetryPause = milliseconds(20);
// A read that is under way is sent again if another store leads by then.
constexpr Duration kLeaderCheck = milliseconds(250);
constexpr Duration kLeaderlessAfter = std::chrono::seconds(3);

template <class Number>
void Raise(std::atomic<Number>* known, Number seen) {
  Number before = known->load();
  while (before < seen && !known->compare_exchange_weak(before, seen)) {
  }
}

template <class Request>
void NameKeyspace(const KeyspaceSpec& spec, Request* request) {
  if (!spec.named()) return;
  request->set_keyspace(spec.name);
  request->set_keyspace_id(spec.id);
}

// Whether nothing was executed, and another attempt may succeed.
bool MayPassLater(const absl::Status& status) {
  return IsRetryable(status) && RuleFor(status).outcome == WriteOutcome::kNotApplied;
}

// `status` is that of the last attempt.
absl::Status AfterTimeout(const absl::Status& status) {
  if (status == NotOpen()) return status;
  if (ActionFor(status) == ErrorAction::kWait) return Exhausted("too many requests");
  return Unavailable("request timed out");
}

absl::Status ToEtcdError(const absl::Status& status) {
  switch (ReasonOf(status)) {
    case ErrorReason::kDiskFull: return NoSpace();
    case ErrorReason::kOutcomeUnknown:
      return Unavailable("request timed out, possibly due to previous leader failure");
    case ErrorReason::kReplaced: return status;
    default: return {status.code(), status.message()};
  }
}

// Whether a range in the query names a revision below `compacted`.
bool ReadsBelow(const wire::EtcdQuery& query, int64_t compacted) {
  auto below = [compacted](int64_t revision) { return revision > 0 && revision < compacted; };
  auto reads_below = [&](const pb::RequestOp& op) { return below(op.request_range().revision()); };
  return (query.page().timestamp() == 0 && below(query.page().revision())) ||
         std::ranges::any_of(query.txn().success(), reads_below) ||
         std::ranges::any_of(query.txn().failure(), reads_below);
}

}  // namespace

void KeyspaceClient::Write(const wire::EtcdCommand& command, Done done,
                           admission::TicketPtr ticket) {
  std::string bytes = command.SerializeAsString();
  // Concatenation merges the messages without a copy of the values.
  wire::EtcdCommand target;
  NameKeyspace(view_->spec, &target);
  bytes += target.SerializeAsString();
  Begin({.done = std::move(done), .ticket = std::move(ticket), .command = std::move(bytes)});
}

void KeyspaceClient::Read(wire::EtcdQuery query, Freshness freshness, Done done,
                          int64_t await_revision, admission::TicketPtr ticket) {
  // A replica that lags would serve a compacted revision. The leader refuses it.
  if (ReadsBelow(query, view_->compacted)) freshness = Freshness::kLinearizable;
  // A read that waits for a revision follows a replica, however far behind that is. A later page
  // needs only its timestamp.
  bool any_revision = await_revision != 0 || query.page().timestamp() != 0;
  NameKeyspace(view_->spec, &query);
  if (freshness == Freshness::kStale)
    query.set_stale_from(any_revision ? 1 : view_->revision.load());
  Begin({.done = std::move(done),
         .ticket = std::move(ticket),
         .query = std::move(query),
         .await_revision = await_revision,
         .freshness = freshness});
}

void KeyspaceClient::NoteCompacted(int64_t revision) { Raise(&view_->compacted, revision); }

void KeyspaceClient::Begin(Pending pending) {
  uint64_t id = next_id_++;
  pending.deadline = loop_->Now() + kRequestTimeout;
  pending_.emplace_hint(pending_.end(), id, std::move(pending));
  stopped() ? Finish(id, stop_reason_) : Send(id);
}

void KeyspaceClient::Send(uint64_t id) {
  Pending& pending = pending_.at(id);
  RequestItem item;
  if (pending.command.empty()) {
    kvd::v1::EtcdReadRequest* read = item.mutable_etcd_read();
    if (view_->spec.named()) read->set_prefix(view_->prefix);
    if (pending.freshness != Freshness::kLinearizable && leaderless()) {
      read->set_any_staleness(true);
      if (pending.freshness == Freshness::kBestAvailable) pending.query.set_stale_from(1);
    }
    read->set_query(pending.query.SerializeAsString());
    read->set_await_revision(pending.await_revision);
    if (pending.query.stale_from() != 0) {
      read->mutable_read()->set_consistency(kvd::v1::ReadOptions::BOUNDED_STALE);
      read->mutable_read()->set_staleness_ms_max(kStalenessMillisMax);
    }
  } else {
    item.mutable_etcd_write()->set_command(pending.command);
    if (view_->spec.named()) item.mutable_etcd_write()->set_prefix(view_->prefix);
  }
  if (pending.ticket != nullptr) MutableHeaderOf(&item)->set_owner(pending.ticket->owner().id);
  pending.refusal = absl::OkStatus();
  port_.execute(std::move(item),
                lifetime_.Bind([this, id](const ResponseItem& answer) { OnAnswer(id, answer); }));
  auto open = pending_.find(id);
  if (open == pending_.end() || !open->second.refusal.ok()) return;
  open->second.leader = port_.leader(view_->prefix);
  open->second.timer = loop_->After(kLeaderCheck, [this, id] { OnTimer(id); });
}

void KeyspaceClient::OnAnswer(uint64_t id, const ResponseItem& item) {
  if (!pending_.contains(id)) return;
  if (item.has_timing() && pending_.at(id).ticket != nullptr)
    pending_.at(id).ticket->waits().Add(item.timing());
  if (item.has_error()) return OnFailure(id, ParseStatus(item.error().SerializeAsString()));
  wire::EtcdAnswer answer;
  if (!item.has_etcd() || !answer.ParseFromString(item.etcd().answer()))
    return Finish(id, absl::InternalError("the response of the keyspace's group is malformed"));
  Raise(&view_->revision, answer.revision());
  Raise(&view_->term, answer.term());
  if (answer.leader() != 0) view_->led_at = loop_->Now();
  Finish(id, std::move(answer));
}

void KeyspaceClient::OnFailure(uint64_t id, const absl::Status& status) {
  Pending& pending = pending_.at(id);
  if (status == ReplicaBehind() && pending.query.stale_from() != 0) {
    pending.query.clear_stale_from();
    pending.freshness = Freshness::kLinearizable;
    return Send(id);
  }
  if (!MayPassLater(status)) return Finish(id, ToEtcdError(status));
  pending.refusal = status;
  pending.timer = loop_->After(kRetryPause, [this, id] { OnTimer(id); });
}

void KeyspaceClient::OnTimer(uint64_t id) {
  Pending& pending = pending_.at(id);
  if (loop_->Now() >= pending.deadline) return Finish(id, AfterTimeout(pending.refusal));
  bool stranded = pending.command.empty() && port_.leader(view_->prefix) != pending.leader;
  if (stranded || !pending.refusal.ok()) return Send(id);
  pending.timer = loop_->After(kLeaderCheck, [this, id] { OnTimer(id); });
}

void KeyspaceClient::Finish(uint64_t id, absl::StatusOr<wire::EtcdAnswer> answer) {
  Done done = std::move(pending_.extract(id).mapped().done);
  done(answer);
}

void KeyspaceClient::Stop(const absl::Status& reason) {
  stop_reason_ = reason;
  while (!pending_.empty()) Finish(pending_.begin()->first, reason);
}

void KeyspaceClient::FillHeader(int64_t revision, pb::ResponseHeader* header) const {
  header->set_cluster_id(view_->cluster.value());
  header->set_member_id(view_->store.value());
  header->set_revision(revision != 0 ? std::max<int64_t>(revision, 0) : view_->revision.load());
  header->set_raft_term(view_->term);
}

bool KeyspaceClient::leaderless() const {
  return loop_->Now() - view_->led_at.load() > kLeaderlessAfter;
}

}  // namespace kvd::etcd
