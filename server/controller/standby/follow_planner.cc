#include "server/controller/standby/follow_planner.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "proto/foundation/names/host_port.h"
#include "proto/types/error.h"
#include "proto/types/timestamp_text.h"
#include "server/controller/standby/standby_rules.h"
#include "server/controller/standby/standby_status.h"

namespace kvd::node {
namespace {

using internal::v1::StandbyOffer;

absl::Status CheckFollow(const v1::ChangeStandbyRequest::Follow& request, uint64_t cluster_id) {
  constexpr int kAddressesMax = 16;
  constexpr size_t kAddressBytesMax = 256;
  const int count = request.addresses_size();
  if (count == 0 || count > kAddressesMax)
    return LimitError("addresses", count == 0 ? 1 : kAddressesMax, static_cast<uint64_t>(count),
                      "addresses");
  for (const std::string& address : request.addresses()) {
    if (address.size() > kAddressBytesMax)
      return LimitError("address", kAddressBytesMax, address.size(), "bytes");
    if (absl::Status valid = ParseHostPort(address).status(); !valid.ok()) return valid;
  }
  if (request.discard_cluster_id() != 0 && request.discard_cluster_id() != cluster_id) {
    return absl::FailedPreconditionError(absl::StrCat(
        "--discard-cluster is ", request.discard_cluster_id(),
        ", but the request was sent to cluster ", cluster_id, "; nothing was changed"));
  }
  if (request.history_percent() > 0 && request.history_percent() <= 100) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("history_percent is ", request.history_percent(),
                                                 ", and must be above 0 and at most 100"));
}

// The caller repeats a request that is UNAVAILABLE. That helps while the primary is busy, but would
// only delay the report of a wrong address.
absl::Status ProbeError(const absl::Status& cause) {
  if (absl::IsResourceExhausted(cause)) return absl::UnavailableError(cause.message());
  return absl::FailedPreconditionError(absl::StrCat(
      cause.message(),
      absl::IsUnavailable(cause)
          ? "; check the address, and that both clusters use TLS with the same CA, or neither does"
          : ""));
}

absl::Status OwnStandbyError(const std::string& address) {
  return absl::FailedPreconditionError(absl::StrCat(
      "the cluster at ", address,
      " is a standby of this one; nothing was changed. To exchange the roles, first run "
      "kvctl standby promote --planned there"));
}

absl::Status ReplacedPrimaryError(const std::string& address, const v1::ClusterRole& role) {
  return absl::FailedPreconditionError(absl::StrCat(
      "the cluster at ", address, " has been replaced by cluster ", role.peer_cluster_id(),
      "; nothing was changed. To follow that one: kvctl standby follow ",
      absl::StrJoin(role.peer_addresses(), ",")));
}

absl::Status PlannerStoppedError() {
  return absl::UnavailableError("the controller's leader has changed");
}

}  // namespace

void FollowPlanner::Plan(const Request& request, const Done& done) {
  if (absl::Status valid = CheckFollow(request, context_.cluster_id.value()); !valid.ok())
    return done(valid);
  // A slow request must not undo a later promotion.
  Probe({request, done, {.epoch = context_.record().role().epoch()}});
}

void FollowPlanner::Ask(const Planning& planning, internal::v1::OfferRequest probe,
                        OfferDone then) {
  internal::v1::PrimaryAddress primary;
  primary.add_addresses(planning.request.addresses(planning.address));
  probe.set_probe(true);
  // Each probe is checked, because that cluster can begin to follow this one during the planning.
  auto check = [alive = lifetime_.Observe(), own = context_.cluster->identity().birth,
                address = primary.addresses(0), done = planning.done,
                then = std::move(then)](absl::StatusOr<StandbyOffer> offer) {
    if (alive.expired()) return done(PlannerStoppedError());
    if (offer.ok() && std::ranges::count(offer->upstream(), own) != 0)
      return done(OwnStandbyError(address));
    then(std::move(offer));
  };
  RequestOffer(context_, primary, std::move(probe), std::move(check));
}

void FollowPlanner::Probe(Planning planning) {
  internal::v1::OfferRequest probe;
  for (auto& position : PositionsOf(context_.record(), context_.history->machine().record()))
    *probe.add_positions() = std::move(position);
  Ask(planning, std::move(probe),
      [this, planning](const absl::StatusOr<StandbyOffer>& offer) mutable {
        if (offer.ok()) return OnProbed(std::move(planning), *offer);
        if (!absl::IsResourceExhausted(planning.error)) planning.error = offer.status();
        if (++planning.address < planning.request.addresses_size())
          return Probe(std::move(planning));
        planning.done(ProbeError(planning.error));
      });
}

void FollowPlanner::OnProbed(Planning planning, const StandbyOffer& offer) {
  const StandbyRecord& record = context_.record();
  const Request& request = planning.request;
  FollowPlan& plan = planning.plan;
  if (!offer.delay().empty())
    return planning.done(absl::UnavailableError("the primary " + offer.delay()));
  if (plan.epoch != record.role().epoch())
    return planning.done(absl::UnavailableError("this cluster is changing its role"));
  planning.common = offer.common();
  plan.intent.set_common(ReachableTimestamp(record, context_.facts(), offer.common()));
  plan.intent.set_discard(request.discard());
  internal::v1::StandbySource* source = plan.intent.mutable_source();
  source->mutable_primary()->set_cluster_id(offer.cluster_id());
  source->mutable_primary()->set_nonce(offer.history().nonce());
  *source->mutable_primary()->mutable_addresses() = request.addresses();
  source->set_history_percent(request.history_percent());
  *source->mutable_history() = offer.history();
  plan.same = IsFollowing(record) && !record.has_intent() &&
              record.source().primary().nonce() == offer.history().nonce();
  if (!plan.same && offer.role().kind() == v1::ClusterRole::REPLACED &&
      offer.superior().nonce() != context_.cluster->identity().birth)
    return planning.done(ReplacedPrimaryError(request.addresses(planning.address), offer.role()));
  plan.discards = !plan.same && DiscardsWrites(record, plan.intent.common());
  if (!plan.discards) return planning.done(std::move(plan));
  // The operator's confirmation needs no readable data.
  if (request.discard() && request.discard_cluster_id() != 0) return Finish(planning, "");
  auto then = [this, alive = lifetime_.Observe(), planning](const absl::Status& none) mutable {
    if (alive.expired()) return planning.done(PlannerStoppedError());
    if (absl::IsFailedPrecondition(none)) return CheckPrimary(std::move(planning));
    if (!none.ok()) return planning.done(none);
    // An empty cluster is checked again after the fence.
    planning.plan.discards = planning.common != 0;
    Finish(std::move(planning), "");
  };
  if (planning.common == 0) return hooks_.check_empty(then);
  hooks_.check_unchanged(Timestamp(planning.common), then);
}

void FollowPlanner::CheckPrimary(Planning planning) {
  const uint64_t nonce = planning.plan.intent.source().primary().nonce();
  if (std::string older = WhyPrimaryIsOlder(nonce); !older.empty())
    return Finish(std::move(planning), older);
  internal::v1::OfferRequest probe;
  probe.set_check_keys(true);
  probe.set_check_after(planning.common);
  Ask(planning, std::move(probe), [this, planning](const absl::StatusOr<StandbyOffer>& offer) {
    if (!offer.ok()) return planning.done(ProbeError(offer.status()));
    if (!offer->empty()) return Finish(planning, "");
    Finish(planning, planning.common == 0
                         ? "the primary has no keys"
                         : "the primary is older than this cluster, with no keys written after " +
                               TimeText(Timestamp(planning.common)));
  });
}

std::string FollowPlanner::WhyPrimaryIsOlder(uint64_t nonce) const {
  const StandbyRecord& record = context_.record();
  if (record.has_only_copy() && nonce == record.source().primary().nonce())
    return "the primary has lost writes that this standby has";
  const internal::v1::Takeover& former = record.former_primary();
  const bool has_returned = nonce == record.successor().peer().nonce() ||
                            std::ranges::any_of(record.followers(), [nonce](const auto& one) {
                              return one.nonce() == nonce && one.expected_until() == 0;
                            });
  return former.replaces() && nonce == former.peer().nonce() && !has_returned
             ? "that cluster is the former primary, which this cluster has replaced"
             : "";
}

void FollowPlanner::Finish(Planning planning, const std::string& older) const {
  FollowPlan& plan = planning.plan;
  if (!older.empty()) {
    plan.refusal = OlderPrimaryError(older, context_.cluster_id.value());
  } else if (plan.discards && !planning.request.discard()) {
    plan.refusal = DiscardError(plan.intent.common());
  }
  planning.done(std::move(plan));
}

}  // namespace kvd::node
