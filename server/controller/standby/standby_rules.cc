#include "server/controller/standby/standby_rules.h"

#include <algorithm>

#include "absl/strings/str_join.h"
#include "proto/foundation/base/check.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/error.h"
#include "server/group/state/standby_state.h"

namespace kvd::node {
namespace {

using internal::v1::HistoryPosition;
using internal::v1::HistoryRecord;

HistoryPosition PositionIn(const HistoryRecord& history, uint64_t timestamp) {
  HistoryPosition position;
  position.set_nonce(history.nonce());
  position.set_mark(history.eras().empty() ? 0 : history.eras().rbegin()->last());
  position.set_timestamp(timestamp);
  return position;
}

uint64_t HighestTimestamp(const ClusterFacts& facts) {
  return std::max(facts.now, facts.issued).value();
}

// The former primary may follow later, and then needs the history since the promotion.
void ExpectFormerPrimary(uint64_t kept, uint64_t promoted, StandbyRecord* record) {
  constexpr uint64_t kExpectedMillis = uint64_t{24} * 3600 * 1000;
  const internal::v1::StandbySource& source = record->source();
  if (std::ranges::count(record->followers(), source.primary().nonce(),
                         &internal::v1::StandbyFollower::nonce) != 0)
    return;
  internal::v1::StandbyFollower* follower = record->add_followers();
  follower->set_cluster_id(source.primary().cluster_id());
  follower->set_nonce(source.primary().nonce());
  follower->set_pin(kept);
  follower->set_history_percent(source.history_percent());
  follower->set_expected_until(promoted + TimestampFromMillis(kExpectedMillis).value());
}

// Ends the cluster's relation to its primary or its successor.
void ClearSuperior(StandbyRecord* record) {
  record->mutable_role()->clear_successor();
  record->mutable_role()->clear_successor_addresses();
  record->clear_successor();
  record->clear_intent();
  record->clear_round();
  record->clear_stopped();
  record->clear_has_only_copy();
  record->clear_common();
  record->clear_planned();
  record->clear_fenced_for();
}

void RecordTakeover(uint64_t promoted, bool forced, bool replaces, StandbyRecord* record) {
  internal::v1::Takeover* takeover = record->mutable_former_primary();
  *takeover->mutable_peer() =
      record->has_source() ? AllAddressesOf(record->source()) : record->successor().peer();
  takeover->set_timestamp(promoted);
  takeover->set_forced(forced);
  takeover->set_replaces(replaces || !forced);
  *record->mutable_notified() = *takeover;
  record->clear_promoted_settings();
}

}  // namespace

bool HasCompleteCopy(const StandbyRecord& record) {
  return record.role().replicated() != shard::kNothingReplicated.value();
}

HistoryPosition SourcePosition(const StandbyRecord& record) {
  return PositionIn(record.source().history(),
                    HasCompleteCopy(record) ? record.role().replicated() : 0);
}

std::vector<HistoryPosition> PositionsOf(const StandbyRecord& record, const HistoryRecord& own) {
  if (!HasCompleteCopy(record)) return {};
  const uint64_t upto = record.role().mode() == GroupRole::STANDBY ? record.role().replicated()
                                                                   : kTimestampMax.value();
  std::vector<HistoryPosition> positions = {PositionIn(own, upto)};
  for (const HistoryRecord* history : {&own, &record.source().history()}) {
    for (const internal::v1::HistoryAncestor& ancestor : history->ancestors())
      positions.push_back(PositionIn(ancestor.history(), std::min(upto, ancestor.until())));
  }
  if (record.has_source()) positions.push_back(SourcePosition(record));
  return positions;
}

uint64_t ReachableTimestamp(const StandbyRecord& record, const ClusterFacts& facts,
                            uint64_t common) {
  const bool standby = record.role().mode() == GroupRole::STANDBY;
  if (standby) common = std::min(common, record.role().replicated());
  // A recovery may have removed earlier writes too.
  const bool recovered = standby && record.recovered_at() != facts.recovered_at.value();
  const uint64_t oldest = std::max(
      {facts.granted.value(), record.role().floor(), shard::kNothingReplicated.value() + 1});
  return recovered || common < oldest ? 0 : common;
}

bool DiscardsWrites(const StandbyRecord& record, uint64_t kept) {
  return record.role().mode() != GroupRole::STANDBY ||
         (HasCompleteCopy(record) && kept < record.role().replicated());
}

void NextEpoch(const ClusterFacts& facts, StandbyRecord* record) {
  record->mutable_role()->set_epoch(std::max(record->role().epoch() + 1, facts.now.value()));
}

void BeginFence(const ClusterFacts& facts, StandbyRecord* record) {
  KVD_CHECK(record->role().mode() == GroupRole::PRIMARY);
  NextEpoch(facts, record);
  record->mutable_role()->set_mode(GroupRole::FENCING);
}

void CompleteFence(const ClusterFacts& facts, Timestamp fenced_at, StandbyRecord* record) {
  KVD_CHECK(record->role().mode() == GroupRole::FENCING);
  NextEpoch(facts, record);
  // It is not below any timestamp that was offered to a standby.
  const uint64_t last = std::max(fenced_at.value(), HighestTimestamp(facts));
  record->mutable_role()->set_mode(GroupRole::STANDBY);
  record->mutable_role()->set_replicated(last);
  record->set_written_upto(last);
  record->set_promotable(true);
  record->set_recovered_at(facts.recovered_at.value());
}

void BeginFollowing(const ClusterFacts& facts, StandbyRecord* record) {
  GroupRole& role = *record->mutable_role();
  KVD_CHECK(role.mode() == GroupRole::STANDBY && !HidesVersions(role) && record->has_intent());
  const uint64_t kept = ReachableTimestamp(*record, facts, record->intent().common());
  NextEpoch(facts, record);
  role.set_follows(true);
  if (kept < record->written_upto()) {
    // An interval without a beginning is deleted as one range, which would include saved keys.
    role.set_hidden_after(kept == 0 && !record->saved().empty() ? shard::kNothingReplicated.value()
                                                                : kept);
    role.set_hidden_upto(record->written_upto());
  }
  if (DiscardsWrites(*record, kept)) {
    record->set_discarded_after(kept);
    record->set_discarded_upto(
        std::max({record->written_upto(), record->discarded_upto(), facts.now.value()}) + 1);
    record->set_promotable(false);
    record->clear_followers();
  }
  role.set_replicated(kept == 0 ? shard::kNothingReplicated.value() : kept);
  *record->mutable_source() = record->intent().source();
  auto& followers = *record->mutable_followers();
  auto is_source = [record](const auto& one) {
    return one.nonce() == record->source().primary().nonce();
  };
  followers.erase(std::remove_if(followers.begin(), followers.end(), is_source), followers.end());
  ClearSuperior(record);
  record->clear_former_primary();
  record->clear_notified();
  record->clear_promoted_settings();
  record->set_recovered_at(facts.recovered_at.value());
}

absl::Status Promote(const ClusterFacts& facts, bool forced, StandbyRecord* record, bool replaces) {
  GroupRole& role = *record->mutable_role();
  if (role.mode() == GroupRole::FENCING && role.successor() != 0) return shard::FencingError();
  if (role.mode() == GroupRole::STANDBY && !CanBePromoted(*record)) {
    return HasCompleteCopy(*record)
               ? BusyError("this standby is still deleting its discarded writes", 100)
               : absl::FailedPreconditionError(
                     "this standby has no complete copy of its primary yet: see kvctl standby "
                     "status");
  }
  if (role.mode() == GroupRole::STANDBY) {
    const uint64_t kept = role.replicated();
    // It lies above the promotion of its primary, even if it has not completed a round since.
    const uint64_t promoted =
        std::max({record->written_upto(), record->discarded_upto(), record->successor().timestamp(),
                  record->source().history().changed_at(), HighestTimestamp(facts)}) +
        1;
    // As after the first round that follows a discard.
    if (!record->promotable()) role.set_floor(promoted);
    // A recovered controller may have lost the record of a round.
    const bool recovered = record->recovered_at() != facts.recovered_at.value();
    if (role.follows() && !HidesVersions(role) && (record->has_round() || recovered)) {
      role.set_hidden_after(kept);
      role.set_hidden_upto(promoted - 1);
    }
    StandbyRecord::Promotion* promotion = record->mutable_promotion();
    promotion->Clear();
    promotion->mutable_summary()->set_timestamp(promoted);
    promotion->mutable_summary()->set_kept(kept);
    promotion->mutable_summary()->set_forced(forced && role.follows());
    if (role.follows()) role.set_promoted(promoted);
    if (record->has_source()) {
      *promotion->mutable_ancestor() = record->source().history();
      ExpectFormerPrimary(kept, promoted, record);
    }
    if (record->has_source() || record->has_successor())
      RecordTakeover(promoted, forced, replaces, record);
  }
  NextEpoch(facts, record);
  role.set_mode(GroupRole::PRIMARY);
  role.clear_follows();
  role.clear_replicated();
  record->clear_source();
  ClearSuperior(record);
  return absl::OkStatus();
}

absl::Status NameSuccessor(const ClusterFacts& facts, StandbyRecord* record) {
  KVD_CHECK(record->role().mode() == GroupRole::PRIMARY);
  if (record->former_primary().replaces()) return absl::OkStatus();
  if (record->notified().peer().nonce() != record->former_primary().peer().nonce() ||
      !record->has_notified()) {
    return absl::FailedPreconditionError(
        "this cluster has no former primary that it could replace: see kvctl standby status");
  }
  // The stores order the roles by their epochs.
  NextEpoch(facts, record);
  record->mutable_former_primary()->set_replaces(true);
  record->mutable_notified()->set_replaces(true);
  return absl::OkStatus();
}

absl::Status AcceptSuccessor(const ClusterFacts& facts, const internal::v1::Takeover& successor,
                             StandbyRecord* record) {
  GroupRole& role = *record->mutable_role();
  // A cluster that has learned of a promotion, or has followed the promoted cluster, is itself
  // promoted at a higher timestamp. A delayed notice therefore cannot replace it again. The end of
  // an aborted fence does not count, because the successor may not know of it.
  const uint64_t changed = std::max(
      {role.promoted(), record->former_primary().timestamp(), record->successor().timestamp()});
  if (facts.version < kSuccessorClusterVersion || role.follows() || record->has_intent() ||
      successor.timestamp() <= changed)
    return absl::OkStatus();
  if (role.mode() == GroupRole::PRIMARY && !IsSettledPrimary(*record))
    return BusyError("this cluster is changing its role", 100);
  role.mode() == GroupRole::PRIMARY ? BeginFence(facts, record) : NextEpoch(facts, record);
  role.set_successor(successor.peer().cluster_id());
  role.set_successor_addresses(absl::StrJoin(successor.peer().addresses(), ","));
  *record->mutable_successor() = successor;
  record->clear_fenced_for();
  return absl::OkStatus();
}

absl::Status UpdateFence(const internal::v1::OfferRequest& request, const ClusterFacts& facts,
                         internal::v1::StandbyFollower* follower, StandbyRecord* record) {
  const bool is_new = request.attempt() > follower->attempt();
  const bool fenced = record->fenced_for() == request.nonce();
  if (request.attempt() < follower->attempt()) return absl::OkStatus();
  follower->set_attempt(request.attempt());
  if (!request.fence()) return fenced ? Promote(facts, /*forced=*/false, record) : absl::OkStatus();
  if (!is_new || !IsSettledPrimary(*record)) return absl::OkStatus();
  BeginFence(facts, record);
  record->set_fenced_for(request.nonce());
  return absl::OkStatus();
}

void GiveUpIntent(const ClusterFacts& facts, const std::string& reason, StandbyRecord* record) {
  record->set_refusal(reason);
  record->clear_intent();
  if (!record->role().follows() && record->fenced_for() == 0 && record->role().successor() == 0)
    Promote(facts, /*forced=*/false, record).IgnoreError();
}

void CheckState(const StandbyRecord& record) {
  const GroupRole& role = record.role();
  const bool standby = role.mode() == GroupRole::STANDBY;
  KVD_CHECK(standby == (role.replicated() != 0) && role.replicated() <= record.written_upto());
  KVD_CHECK((standby || !role.follows()) && (role.follows() || !record.has_source()));
  KVD_CHECK(role.hidden_after() <= role.hidden_upto() && (HidesVersions(role) || !role.purge()));
  KVD_CHECK(!standby || !record.promotable() || HasCompleteCopy(record));
  KVD_CHECK(role.successor() == 0 || (role.mode() != GroupRole::PRIMARY && !role.follows()));
  if (!record.has_round()) return;
  KVD_CHECK(record.has_source() && !HidesVersions(role));
  KVD_CHECK(record.round().timestamp() > role.replicated());
  KVD_CHECK(record.round().timestamp() <= record.written_upto());
}

// Groups order roles by their epochs, so a change within an epoch would never reach them.
void CheckTransition(const StandbyRecord& before, const StandbyRecord& after) {
  const GroupRole &was = before.role(), &role = after.role();
  KVD_CHECK(role.epoch() >= was.epoch());
  if (role.epoch() > was.epoch()) return;
  KVD_CHECK(role.mode() == was.mode() && role.follows() == was.follows());
  KVD_CHECK(role.successor() == was.successor());
  KVD_CHECK(role.hidden_upto() == was.hidden_upto() && role.promoted() == was.promoted());
}

Timestamp StandbyPin(const StandbyRecord& record) {
  uint64_t pin = kTimestampMax.value();
  if (record.role().mode() == GroupRole::STANDBY) pin = record.role().replicated();
  if (record.intent().common() != 0) pin = std::min(pin, record.intent().common());
  for (const internal::v1::StandbyFollower& follower : record.followers()) {
    if (follower.pin() != 0) pin = std::min(pin, follower.pin());
  }
  for (const v1::StandbyStatus::Discarded& saved : record.saved())
    pin = std::min(pin, saved.timestamp() - 1);
  return Timestamp(pin);
}

}  // namespace kvd::node
