#include "server/controller/standby/followers.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/crc64.h"
#include "proto/types/error.h"
#include "server/controller/standby/stable_bytes.h"
#include "server/controller/standby/standby_rules.h"
#include "server/request/protocol/history_view.h"

namespace kvd::node {
namespace {

using internal::v1::OfferRequest;
using internal::v1::StandbyFollower;
using internal::v1::StandbyOffer;

constexpr int kFollowersMax = 8;

// Empty if the cluster has a timestamp to offer.
std::string WhyNoOffer(const StandbyContext& context) {
  const StandbyRecord& record = context.record();
  const GroupRole& role = record.role();
  if (role.mode() == GroupRole::FENCING) return "is becoming read-only";
  if (role.mode() == GroupRole::STANDBY && !record.promotable())
    return "is a standby without a complete copy";
  const uint64_t changed =
      std::max(record.discarded_upto(), record.promotion().summary().timestamp());
  if (context.history->machine().record().changed_at() < changed) return "is changing its role";
  if (context.facts().incomplete_restore) return "has not completed its restore --cluster";
  return context.facts().recovering ? "has a group that awaits its recovery" : "";
}

// A pin that lags keeps more history, and saves a log entry for each round.
void UpdatePin(uint64_t pin, const ClusterFacts& facts, StandbyFollower* follower) {
  const uint64_t step = TimestampFromMillis(2'000).value();
  const bool moves = follower->pin() == 0 || pin < follower->pin() || pin > follower->pin() + step;
  if (!moves || pin <= follower->released_pin()) return;
  follower->set_pin(pin);
  follower->set_cluster_bytes(facts.used_bytes);
  follower->clear_released();
}

absl::Status RecordRequest(const OfferRequest& request, uint64_t pin, const ClusterFacts& facts,
                           StandbyRecord* record) {
  auto& all = *record->mutable_followers();
  auto found = std::ranges::find(all, request.nonce(), &StandbyFollower::nonce);
  if (found == all.end() && all.size() >= kFollowersMax) {
    return absl::FailedPreconditionError(absl::StrCat(
        "it has ", kFollowersMax, " standbys already: remove one with kvctl standby forget"));
  }
  StandbyFollower* follower = found == all.end() ? all.Add() : &*found;
  follower->set_cluster_id(request.cluster_id());
  follower->set_nonce(request.nonce());
  follower->set_history_percent(request.history_percent());
  follower->clear_expected_until();
  if (pin != 0) UpdatePin(pin, facts, follower);
  return UpdateFence(request, facts, follower, record);
}

// The highest timestamp, at most `upto`, up to which one of the positions is in the history.
uint64_t CommonTimestamp(const OfferRequest& request, const internal::v1::HistoryRecord& record,
                         uint64_t upto) {
  const service::HistoryView history(record);
  Timestamp common;
  for (const internal::v1::HistoryPosition& position : request.positions()) {
    common = std::max(common, history.CommonUpto({position.nonce(), Timestamp(position.mark())},
                                                 Timestamp(std::min(position.timestamp(), upto))));
  }
  return common.value();
}

uint64_t CommonTimestampOf(const StandbyContext& context, const OfferRequest& request) {
  const StandbyRecord& record = context.record();
  const uint64_t common =
      CommonTimestamp(request, context.history->machine().record(), kTimestampMax.value());
  if (!record.has_source() || !record.promotable()) return common;
  // A standby has the data of its primary, and of that cluster's ancestors.
  return std::max(common,
                  CommonTimestamp(request, record.source().history(), record.role().replicated()));
}

StandbyOffer BeginOffer(const StandbyContext& context, const OfferRequest& request,
                        Timestamp mark) {
  const ClusterFacts& facts = context.facts();
  const GroupRole& role = context.record().role();
  StandbyOffer offer;
  offer.set_cluster_id(context.cluster_id.value());
  *offer.mutable_history() = context.history->machine().record();
  const StandbyRecord& record = context.record();
  offer.set_common(CommonTimestampOf(context, request));
  DescribeRole(record, &offer);
  offer.set_primary_millis(context.primary_clock->Millis(context.loop->Now()).value_or(0));
  offer.set_delay(WhyNoOffer(context));
  if (!offer.delay().empty()) return offer;
  offer.set_timestamp(role.mode() == GroupRole::STANDBY ? role.replicated()
                                                        : std::max(mark, facts.issued).value());
  offer.set_history_lost(request.pin() == 0 ||
                         request.pin() < std::max(facts.granted.value(), role.floor()));
  return offer;
}

void CompleteOffer(const StandbyContext& context, const OfferRequest& request,
                   StandbyOffer* offer) {
  const ClusterFacts& facts = context.facts();
  const StandbyRecord& record = context.record();
  facts.FillRecords(offer->mutable_records());
  offer->set_digest(Crc64(StableBytes(offer->records())) | 1);
  if (offer->digest() == request.digest()) offer->clear_records();
  for (const KeyRange& range : offer->history_lost() ? facts.CutKeys() : std::vector<KeyRange>())
    offer->add_cuts(range.start);
  AddOwnAddresses(context, offer->mutable_addresses());
  if (request.digest() == 0 && request.nonce() == record.former_primary().peer().nonce()) {
    // Without the field, the former primary would inherit all of this cluster's own settings.
    *offer->mutable_promoted_settings() = record.promoted_settings();
  }
  if (!request.fence()) return;
  if (record.fenced_for() == request.nonce()) {
    offer->set_fenced(record.role().mode() == GroupRole::STANDBY &&
                      offer->timestamp() == record.role().replicated());
  } else {
    offer->set_fence_refusal(IsSettledPrimary(record)
                                 ? "the primary was made writable again"
                                 : "the primary is not writable itself, or is changing its role");
  }
}

// Empty unless the history that the follower pins takes too much space.
std::string WhyPinIsTooCostly(const StandbyFollower& follower, const ClusterFacts& facts) {
  if (follower.pin() == 0 || Timestamp(follower.pin()) >= facts.wanted) return "";
  if (facts.disk_low) return "a store's disk space became low";
  const double bytes_max = static_cast<double>(facts.disk_bytes) * follower.history_percent() / 100;
  if (follower.cluster_bytes() == 0 || facts.disk_bytes == 0 ||
      static_cast<double>(facts.used_bytes) <=
          static_cast<double>(follower.cluster_bytes()) + bytes_max)
    return "";
  return absl::StrCat("the data grew by ", facts.used_bytes - follower.cluster_bytes(),
                      " bytes, more than ", follower.history_percent(), " % of the disks");
}

absl::Status ReleasePins(const ClusterFacts& facts, StandbyRecord* record) {
  auto& all = *record->mutable_followers();
  auto has_expired = [&facts](const StandbyFollower& one) {
    return one.expected_until() != 0 &&
           (one.pin() == 0 || facts.now.value() > one.expected_until());
  };
  all.erase(std::remove_if(all.begin(), all.end(), has_expired), all.end());
  for (StandbyFollower& follower : all) {
    if (follower.cluster_bytes() == 0) follower.set_cluster_bytes(facts.used_bytes);
    std::string reason = WhyPinIsTooCostly(follower, facts);
    if (reason.empty()) continue;
    follower.set_released(reason);
    follower.set_released_pin(follower.pin());
    follower.clear_pin();
  }
  return absl::OkStatus();
}

}  // namespace

void Followers::Tick() {
  if (context_.record().followers().empty() || !context_.log->idle()) return;
  context_.log->Update([&context = context_](StandbyRecord* record) {
    return ReleasePins(context.facts(), record);
  });
}

void Followers::Offer(const OfferRequest& request, const OfferDone& done) {
  if (request.nonce() == context_.cluster->identity().birth)
    return done(
        absl::InvalidArgumentError("it is this cluster itself, or a copy of its directories"));
  if (!request.probe()) heard_[request.nonce()] = {context_.loop->Now(), request.replicated()};
  // A stopped standby probes with its replicated time.
  if (CommonTimestampOf(context_, request) < request.replicated()) {
    ahead_at_[request.cluster_id()] = context_.loop->Now();
  } else if (!request.probe()) {
    ahead_at_.erase(request.cluster_id());
  }
  // The mark proves the leadership, and lets the standby detect a later rollback.
  context_.history->Mark({}, [&context = context_, request, done](const absl::Status& marked) {
    if (!marked.ok()) return done(marked);
    const auto& eras = context.history->machine().record().eras();
    StandbyOffer offer = BeginOffer(context, request, Timestamp(eras.rbegin()->last()));
    const bool diverged = offer.common() < request.replicated();
    if (request.probe() || diverged) return done(offer);
    context.note_issued(Timestamp(std::max(request.round(), offer.timestamp())));
    const uint64_t pin = offer.history_lost() ? offer.timestamp() : request.pin();
    context.log->Update(
        [&context, request, pin](StandbyRecord* record) {
          return RecordRequest(request, pin, context.facts(), record);
        },
        [&context, request, offer, done](const absl::Status& recorded) mutable {
          if (!recorded.ok()) return done(recorded);
          CompleteOffer(context, request, &offer);
          done(offer);
        });
  });
}

void Followers::Describe(v1::StandbyStatus* status) const {
  constexpr Duration kAheadReportedFor = std::chrono::seconds(15);
  for (const auto& [cluster_id, at] : ahead_at_) {
    if (context_.loop->Now() < at + kAheadReportedFor) status->add_standbys_ahead(cluster_id);
  }
  for (const StandbyFollower& follower : context_.record().followers()) {
    auto found = heard_.find(follower.nonce());
    const Heard heard = found != heard_.end() ? found->second : Heard{began_, 0};
    v1::StandbyStatus::Follower* listed = status->add_standbys();
    listed->set_cluster_id(follower.cluster_id());
    listed->set_replicated(heard.replicated);
    listed->set_silent_s(
        static_cast<uint64_t>((context_.loop->Now() - heard.at) / std::chrono::seconds(1)));
    listed->set_history_from(follower.pin());
    listed->set_released(follower.released());
    listed->set_expected(follower.expected_until() != 0);
  }
}

}  // namespace kvd::node
