#include "server/controller/standby/replicator.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "proto/types/timestamp_text.h"
#include "server/controller/standby/inherited_changes.h"
#include "server/controller/standby/role_assigner.h"
#include "server/controller/standby/standby_rules.h"

namespace kvd::node {
namespace {

// From the start of one round to the next. Each round costs every group of both clusters a log
// entry.
constexpr Duration kRoundInterval = milliseconds(250);
constexpr Duration kIdleRoundInterval = milliseconds(500);
// During a round, offers keep its history, and notice a planned promotion or a lost history.
constexpr Duration kKeepAliveInterval = std::chrono::seconds(1);
constexpr Duration kCheckpointInterval = std::chrono::seconds(5);
// The primary is read-only for about one more round.
constexpr Duration kCaughtUpRoundMax = std::chrono::seconds(2);

// The reason why no round can begin with the offer.
absl::Status CheckOffer(const internal::v1::StandbyOffer& offer, const StandbyRecord& record) {
  if (!offer.delay().empty()) return absl::UnavailableError("the primary " + offer.delay());
  if (offer.role().kind() == v1::ClusterRole::REPLACED) {
    return absl::FailedPreconditionError(absl::StrCat(
        "the primary has been replaced by cluster ", offer.role().peer_cluster_id(),
        ": run kvctl standby follow ", absl::StrJoin(offer.role().peer_addresses(), ",")));
  }
  if (offer.timestamp() >= record.discarded_upto()) return absl::OkStatus();
  return absl::UnavailableError("the primary's time is before this cluster's, " +
                                TimeText(Timestamp(record.discarded_upto())));
}

bool MayBeginRound(const internal::v1::StandbyOffer& offer, const StandbyRecord& record) {
  if (HidesVersions(record.role()) || (record.has_round() && !offer.history_lost())) return false;
  // The time of a read-only primary stands still, so the snapshot gets the failed round's
  // timestamp.
  const bool repeats = record.has_round() && !record.round().snapshot() &&
                       offer.timestamp() == record.round().timestamp();
  return repeats || offer.timestamp() > std::max(record.written_upto(), record.discarded_upto());
}

void BeginRound(const ClusterFacts& facts, const internal::v1::StandbyOffer& offer,
                StandbyRecord* record) {
  // The tasks of an abandoned round must not write during its successor.
  if (record->has_round()) NextEpoch(facts, record);
  internal::v1::StandbyRound* round = record->mutable_round();
  round->Clear();
  round->set_timestamp(offer.timestamp());
  round->set_snapshot(offer.history_lost());
  Span* span = round->add_remaining();
  for (const std::string& cut : offer.cuts()) {
    if (cut <= span->start()) continue;
    span->set_end(cut);
    span = round->add_remaining();
    span->set_start(cut);
  }
  record->set_written_upto(offer.timestamp());
  *record->mutable_source()->mutable_history() = offer.history();
  *record->mutable_source()->mutable_advertised() = offer.addresses();
  *record->mutable_source()->mutable_upstream() = offer.upstream();
}

void CompleteRound(StandbyRecord* record) {
  const uint64_t timestamp = record->round().timestamp();
  // After a snapshot the history has a gap. After a discard, old SST files may still have versions
  // of the discarded interval, which a search for recent changes could find.
  if (record->round().snapshot() || !record->promotable())
    record->mutable_role()->set_floor(timestamp);
  record->mutable_role()->set_replicated(timestamp);
  record->set_promotable(true);
  record->clear_round();
}

void StopFollowing(const ClusterFacts& facts, std::string reason, StandbyRecord* record) {
  NextEpoch(facts, record);
  record->set_stopped(std::move(reason));
  if (record->planned() == StandbyRecord::NOT_PLANNED) return;
  record->set_refusal(record->stopped());
  record->clear_planned();
}

}  // namespace

internal::v1::PrimaryAddress Replicator::Primary() {
  return WithOneAddress(AllAddressesOf(context_.record().source()), address_);
}

void Replicator::Tick(bool may_pull) {
  const StandbyRecord& record = context_.record();
  if (runner_ && !runner_->Runs(record)) {
    runner_.reset();
    history_lost_ = false;
  }
  UpdatePrimaryClock();
  if (!IsFollowing(record) || record.has_intent()) {
    // A stopped standby keeps telling its primary which writes it has.
    if (!record.stopped().empty() && !busy_ && context_.loop->Now() >= next_offer_) AskForOffer();
    return problem_.Note({}, kLongAgo);
  }
  if (logging_) return;
  if (record.recovered_at() != context_.facts().recovered_at.value()) {
    return Log([&context = context_](StandbyRecord* changed) {
      StopFollowing(context.facts(),
                    "kvctl recover may have discarded writes of this standby, even before its "
                    "replicated time; reads and a promotion have those gaps",
                    changed);
      return absl::OkStatus();
    });
  }
  if (record.has_round() && may_pull) RunRound();
  if (!busy_ && !logging_ && context_.loop->Now() >= next_offer_) AskForOffer();
}

// A new leader continues with the estimate that its store has received from the previous one.
void Replicator::UpdatePrimaryClock() {
  const MonotonicTime now = context_.loop->Now();
  if (!context_.record().role().follows()) {
    time_ = {};
  } else if (const std::optional<uint64_t> own = time_.Millis(now)) {
    context_.primary_clock->Set(*own, now);
  } else if (const std::optional<uint64_t> received = context_.primary_clock->Millis(now)) {
    time_.Note(*received, now);
  }
}

void Replicator::RunRound() {
  const MonotonicTime now = context_.loop->Now();
  if (!runner_) {
    auto pull_for = [this, after = context_.record().role().replicated()](GroupId group) {
      internal::v1::PullVersions pull;
      pull.set_keyspace(KeyspaceOfGroup(*context_.cluster, group));
      *pull.mutable_primary() = Primary();
      pull.mutable_versions()->set_after(after);
      return pull;
    };
    runner_.emplace(&context_, context_.record().round(), pull_for,
                    [this](const absl::Status& status) {
                      history_lost_ = history_lost_ || absl::IsOutOfRange(status);
                      on_progress_();
                    });
    next_checkpoint_ = now + kCheckpointInterval;
    next_offer_ = now + kKeepAliveInterval;
    round_asked_at_ = asked_at_;
    time_.NoteRoundBegun();
  }
  runner_->Tick();
  const uint64_t timestamp = context_.record().round().timestamp();
  if (runner_->done()) {
    time_.NoteRoundCompleted();
    caught_up_ = now - runner_->began() <= kCaughtUpRoundMax;
    const bool hurries = context_.record().planned() != StandbyRecord::NOT_PLANNED;
    const Duration interval = runner_->bytes() == 0 ? kIdleRoundInterval : kRoundInterval;
    next_offer_ = hurries ? kLongAgo : round_asked_at_ + interval;
    return Log([timestamp](StandbyRecord* record) {
      if (record->round().timestamp() == timestamp) CompleteRound(record);
      return absl::OkStatus();
    });
  }
  if (now < next_checkpoint_) return;
  next_checkpoint_ = now + kCheckpointInterval;
  Log([timestamp, spans = runner_->Remaining(), bytes = runner_->bytes()](StandbyRecord* record) {
    if (record->round().timestamp() != timestamp) return absl::OkStatus();
    *record->mutable_round()->mutable_remaining() = spans;
    record->mutable_round()->set_bytes(bytes);
    return absl::OkStatus();
  });
}

void Replicator::Log(StandbyLog::Change change) {
  logging_ = true;
  context_.log->Update(
      [alive = lifetime_.Observe(), change = std::move(change),
       epoch = context_.record().role().epoch()](StandbyRecord* record) {
        if (alive.expired() || record->role().epoch() != epoch || record->has_intent())
          return absl::AbortedError("the role has changed");
        return change(record);
      },
      lifetime_.Bind([this](const absl::Status& status) {
        logging_ = false;
        if (status.ok()) on_progress_();
      }));
}

void Replicator::AskForOffer() {
  const StandbyRecord& record = context_.record();
  internal::v1::OfferRequest request;
  // The versions of a round in progress belong to the primary's history too.
  internal::v1::HistoryPosition* position = request.add_positions();
  *position = SourcePosition(record);
  request.set_replicated(position->timestamp());
  if (record.has_round()) position->set_timestamp(record.round().timestamp());
  request.set_round(record.round().timestamp());
  if (!history_lost_)
    request.set_pin(record.round().snapshot() ? record.round().timestamp() : request.replicated());
  request.set_history_percent(record.source().history_percent());
  request.set_digest(context_.inherited->record().digest());
  request.set_attempt(record.attempt());
  request.set_fence(record.planned() == StandbyRecord::FENCING_PRIMARY);
  request.set_probe(!record.stopped().empty());
  busy_ = true;
  asked_at_ = context_.loop->Now();
  next_offer_ =
      asked_at_ + (record.has_round() || request.probe() ? kKeepAliveInterval : kRoundInterval);
  auto take = [this, request, epoch = record.role().epoch()](const auto& offer) {
    busy_ = false;
    problem_.Note(offer.ok() ? CheckOffer(*offer, context_.record()) : offer.status(),
                  context_.loop->Now());
    if (!offer.ok()) ++address_;
    if (!offer.ok() || epoch != context_.record().role().epoch()) return;
    responded_at_ = context_.loop->Now();
    time_.NoteOffer(*offer, asked_at_);
    if (!request.probe()) OnOffer(request, *offer);
  };
  RequestOffer(context_, Primary(), request, lifetime_.Bind(take));
}

void Replicator::OnOffer(const internal::v1::OfferRequest& request,
                         const internal::v1::StandbyOffer& offer) {
  if (request.fence()) next_offer_ = context_.loop->Now() + milliseconds(20);
  if (!offer.has_records() || offer.timestamp() == 0) {
    if (!logging_) Log(std::bind_front(&Replicator::TakeOffer, this, request, offer));
    return;
  }
  // A round may need a new keyspace, and a promotion needs the last records.
  busy_ = true;
  context_.inherited->Update(
      [&context = context_, offer](InheritedRecord* inherited) {
        if (!IsFollowing(context.record())) return absl::AbortedError("the role has changed");
        TakeRecords(offer, context.record(), inherited);
        return absl::OkStatus();
      },
      lifetime_.Bind(
          [this, request, offer, epoch = context_.record().role().epoch()](const auto& status) {
            busy_ = false;
            if (status.ok() && !logging_ && epoch == context_.record().role().epoch())
              Log(std::bind_front(&Replicator::TakeOffer, this, request, offer));
          }));
}

absl::Status Replicator::TakeOffer(const internal::v1::OfferRequest& request,
                                   const internal::v1::StandbyOffer& offer,
                                   StandbyRecord* record) const {
  const ClusterFacts& facts = context_.facts();
  const bool same_attempt = request.attempt() == record->attempt();
  if (offer.common() < request.positions(0).timestamp()) {
    StopFollowing(facts,
                  "the primary has lost writes that this standby has, by a recovery or a rollback",
                  record);
    record->set_has_only_copy(offer.common() < request.replicated());
    record->set_common(offer.common());
    return absl::OkStatus();
  }
  const bool fencing = record->planned() == StandbyRecord::FENCING_PRIMARY && same_attempt;
  if (fencing && !offer.fence_refusal().empty()) {
    record->set_refusal(offer.fence_refusal());
    record->clear_planned();
  } else if (fencing && offer.fenced() && offer.timestamp() == record->role().replicated()) {
    if (context_.inherited->record().digest() != offer.digest()) return absl::OkStatus();
    *record->mutable_source()->mutable_history() = offer.history();
    return Promote(facts, /*forced=*/false, record);
  } else if (record->planned() == StandbyRecord::ABORTING && same_attempt && !request.fence()) {
    record->clear_planned();
  } else if (record->planned() == StandbyRecord::CATCHING_UP && !record->has_round() &&
             (caught_up_ || offer.timestamp() == record->role().replicated())) {
    record->set_planned(StandbyRecord::FENCING_PRIMARY);
    record->set_attempt(record->attempt() + 1);
  }
  // An offer for an earlier state may have missed that the history is lost.
  const bool current = request.round() == record->round().timestamp() &&
                       request.replicated() == SourcePosition(*record).timestamp();
  if (current && MayBeginRound(offer, *record)) BeginRound(facts, offer, record);
  return absl::OkStatus();
}

void Replicator::Describe(v1::StandbyStatus* status) const {
  constexpr Duration kRespondsWithin = std::chrono::seconds(3);
  const MonotonicTime now = context_.loop->Now();
  status->set_copied_bytes(runner_ ? runner_->bytes() : 0);
  if (!context_.record().has_source()) return;
  status->set_primary_responds(now < responded_at_ + kRespondsWithin);
  if (const std::optional<uint64_t> told = time_.Told(now))
    status->set_clock_offset_ms(static_cast<int64_t>(context_.loop->WallMillis() - *told));
  if (status->replicated() == 0) return;
  const uint64_t replicated_ms = MillisOf(Timestamp(status->replicated()));
  if (const std::optional<uint64_t> millis = time_.Millis(now))
    return status->set_lag_ms(*millis - std::min(*millis, replicated_ms));
  status->set_lag_ms(
      std::max(status->lag_ms(), static_cast<uint64_t>((now - began_) / milliseconds(1))));
}

StandbyProblem Replicator::problem() const {
  return problem_.error.ok() && runner_ ? runner_->problem() : problem_;
}

}  // namespace kvd::node
