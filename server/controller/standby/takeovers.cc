#include "server/controller/standby/takeovers.h"

#include <algorithm>

#include "server/cluster/standby/role_message.h"
#include "server/controller/standby/standby_rules.h"

namespace kvd::node {
namespace {

using internal::v1::StandbyOffer;
using internal::v1::Takeover;

constexpr Duration kNoticeInterval = std::chrono::seconds(1);
// While the former primary stops its groups.
constexpr Duration kUrgentNoticeInterval = milliseconds(100);
// A notice or a response that is older says nothing about the present.
constexpr Duration kNoticeLifetime = std::chrono::seconds(10);
constexpr int kForgottenMax = 16;

bool IsForgotten(const StandbyRecord& record, const Takeover& notice) {
  return std::ranges::any_of(record.forgotten(), [&notice](const Takeover& one) {
    return one.peer().nonce() == notice.peer().nonce() && one.timestamp() >= notice.timestamp();
  });
}

}  // namespace

void Takeovers::Tick() {
  const StandbyRecord& record = context_.record();
  // These promotions are no longer rivals of this cluster's next one.
  if (record.role().follows()) received_.clear();
  const Takeover& notified = record.notified();
  if (sending_ || context_.loop->Now() < next_notice_ || notified.peer().addresses().empty() ||
      record.role().mode() != GroupRole::PRIMARY)
    return;
  internal::v1::OfferRequest request;
  request.set_probe(true);
  request.set_attempt(record.attempt());
  *request.mutable_notice() = notified;
  request.mutable_notice()->mutable_peer()->Clear();
  AddOwnAddresses(context_, request.mutable_notice()->mutable_peer()->mutable_addresses());
  sending_ = true;
  next_notice_ = context_.loop->Now() + kNoticeInterval;
  RequestOffer(context_, WithOneAddress(notified.peer(), address_), std::move(request),
               lifetime_.Bind([this, notified](const absl::StatusOr<StandbyOffer>& offer) {
                 sending_ = false;
                 offer.ok() ? OnResponse(notified, *offer) : void(++address_);
               }));
}

void Takeovers::OnResponse(const Takeover& notified, const StandbyOffer& offer) {
  const uint64_t own = context_.cluster->identity().birth;
  const v1::ClusterRole::Kind kind = offer.role().kind();
  const bool replaced = kind == v1::ClusterRole::REPLACED && offer.superior().nonce() == own;
  // A release before 0.5.0 does not tell its role.
  const bool writable = offer.has_role() ? kind == v1::ClusterRole::PRIMARY
                                         : notified.forced() && offer.upstream().empty();
  response_ = {notified.timestamp(), context_.loop->Now(), writable,
               replaced && offer.delay().empty()};
  if (replaced && !response_.replaced) next_notice_ = response_.at + kUrgentNoticeInterval;
  // A cluster that only intends to follow may still become writable again.
  const bool follows = std::ranges::count(offer.upstream(), own) != 0 &&
                       (kind == v1::ClusterRole::STANDBY || !offer.has_role());
  const bool ends = offer.forgotten() || follows;
  const bool begins_drill = writable && !notified.replaces() && !notified.seen_writable();
  if (!ends && !begins_drill && (replaced || !offer.has_superior())) return;
  context_.log->Update(
      [notified, ends, begins_drill, superior = offer.superior()](StandbyRecord* record) {
        if (record->notified().timestamp() != notified.timestamp()) return absl::OkStatus();
        if (ends) {
          record->clear_notified();
        } else if (begins_drill) {
          record->mutable_notified()->set_seen_writable(true);
        } else {
          // A third cluster accepts the writes. The promotion has not named a successor for it.
          *record->mutable_notified()->mutable_peer() = superior;
          record->mutable_notified()->clear_replaces();
        }
        return absl::OkStatus();
      });
}

void Takeovers::Receive(const internal::v1::OfferRequest& request, const OfferDone& done) {
  Takeover notice = request.notice();
  notice.mutable_peer()->set_cluster_id(request.cluster_id());
  notice.mutable_peer()->set_nonce(request.nonce());
  received_[request.nonce()] = {notice, context_.loop->Now()};
  auto change = [&context = context_, notice, request](StandbyRecord* record) {
    // A forced promotion without a successor aborts a planned one that it has overtaken.
    for (internal::v1::StandbyFollower& follower : *record->mutable_followers()) {
      if (follower.nonce() == request.nonce() && notice.forced() && !notice.replaces())
        return UpdateFence(request, context.facts(), &follower, record);
    }
    if (!notice.replaces() || IsForgotten(*record, notice)) return absl::OkStatus();
    return AcceptSuccessor(context.facts(), notice, record);
  };
  auto respond = [this, alive = lifetime_.Observe(), notice, done](const absl::Status& status) {
    if (!status.ok()) return done(status);
    if (alive.expired()) return done(absl::UnavailableError("the controller's leader has changed"));
    const StandbyRecord& record = context_.record();
    StandbyOffer offer;
    DescribeRole(record, &offer);
    offer.set_forgotten(IsForgotten(record, notice));
    if (record.role().mode() == GroupRole::FENCING || !assigner_.AllAssigned())
      offer.set_delay("is changing its role");
    done(offer);
  };
  context_.log->Update(std::move(change), std::move(respond));
}

bool Takeovers::Forget(uint64_t cluster_id, StandbyRecord* record) const {
  bool found = record->has_notified() && record->notified().peer().cluster_id() == cluster_id;
  if (found) record->clear_notified();
  for (const auto& [nonce, received] : received_) {
    if (received.notice.peer().cluster_id() != cluster_id) continue;
    found = true;
    if (IsForgotten(*record, received.notice)) continue;
    if (record->forgotten_size() == kForgottenMax)
      record->mutable_forgotten()->DeleteSubrange(0, 1);
    Takeover* forgotten = record->add_forgotten();
    forgotten->mutable_peer()->set_nonce(nonce);
    forgotten->set_timestamp(received.notice.timestamp());
  }
  return found;
}

void Takeovers::Describe(v1::StandbyStatus* status) const {
  const StandbyRecord& record = context_.record();
  const bool writable = record.role().mode() == GroupRole::PRIMARY;
  const MonotonicTime recent = context_.loop->Now() - kNoticeLifetime;
  auto add_other = [status](uint64_t cluster_id) {
    if (std::ranges::count(status->other_primaries(), cluster_id) == 0)
      status->add_other_primaries(cluster_id);
  };
  for (const auto& [nonce, received] : received_) {
    if (received.at < recent || IsForgotten(record, received.notice)) continue;
    const uint64_t cluster_id = received.notice.peer().cluster_id();
    if (writable) add_other(cluster_id);
    if (nonce == record.successor().peer().nonce()) status->set_primary_responds(true);
    for (v1::StandbyStatus::Follower& standby : *status->mutable_standbys()) {
      if (standby.cluster_id() == cluster_id) standby.set_promoted(true);
    }
  }
  if (!writable || !record.has_notified()) return;
  const bool responded = response_.promoted == record.notified().timestamp();
  if (responded && response_.writable && response_.at >= recent)
    add_other(record.notified().peer().cluster_id());
  status->set_replacement_pending(record.notified().replaces() &&
                                  !(responded && response_.replaced));
}

}  // namespace kvd::node
