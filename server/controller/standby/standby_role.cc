#include "server/controller/standby/standby_role.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "kvd/internal/v1/backup_tasks.pb.h"
#include "kvd/internal/v1/bulk_store.pb.h"
#include "kvd/internal/v1/rules.pb.h"
#include "proto/foundation/names/host_port.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/error.h"
#include "server/cluster/standby/primary_call.h"
#include "server/controller/standby/standby_rules.h"
#include "server/controller/standby/standby_status.h"

namespace kvd::node {
namespace {

absl::Status LeaderChangedError() {
  return absl::UnavailableError("the controller's leader has changed");
}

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

// With its own code, the caller would take the error for one of this cluster, and try again.
absl::Status ProbeError(const absl::Status& cause) {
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

absl::Status AbortPlanned(StandbyRecord* record) {
  if (record->role().mode() == GroupRole::PRIMARY)
    return absl::FailedPreconditionError(
        "this cluster is a primary: there is no promotion to abort");
  if (!record->has_source()) {
    return absl::FailedPreconditionError(
        "this cluster follows no primary: abort the promotion at its standby, or make this cluster "
        "writable with kvctl standby promote");
  }
  const bool fenced = record->planned() >= StandbyRecord::FENCING_PRIMARY;
  record->set_planned(fenced ? StandbyRecord::ABORTING : StandbyRecord::NOT_PLANNED);
  return absl::OkStatus();
}

absl::Status ForgetFollower(uint64_t cluster_id, StandbyRecord* record) {
  auto& all = *record->mutable_followers();
  auto found = std::ranges::find(all, cluster_id, &internal::v1::StandbyFollower::cluster_id);
  if (found == all.end()) {
    return absl::NotFoundError(absl::StrCat(
        "cluster ", cluster_id, " is not a standby of this one: see kvctl standby status"));
  }
  all.erase(found);
  return absl::OkStatus();
}

bool NeedsWritableCluster(const wire::StoreRequest& request) {
  if (request.has_access()) {
    wire::AccessRequest access;
    return access.ParseFromString(request.access()) && access.command().has_change() &&
           !access.command().change().has_invite_seconds();
  }
  if (request.has_bulk()) {
    wire::BulkRequest bulk;
    return bulk.ParseFromString(request.bulk()) && (bulk.has_begin() || bulk.delete_all());
  }
  if (request.has_backup_schedule()) {
    internal::v1::ScheduleRequest backups;
    return backups.ParseFromString(request.backup_schedule()) &&
           backups.restore().has_begin_cluster();
  }
  const v1::JobSpec& job = request.submit_job().spec();
  return request.has_change_keyspace() || job.standing() ||
         job.output().kind() == v1::JobOutput::REPLACE ||
         job.output().kind() == v1::JobOutput::MERGE;
}

}  // namespace

StandbyRole::StandbyRole(StandbyContext context, RoleHooks hooks, shard::DataGroup* group,
                         const StandbyMachine* machine, const InheritedMachine* inherited)
    : context_(std::move(context)),
      hooks_(std::move(hooks)),
      group_(group),
      inherited_(context_.loop, group, inherited, context_.cluster),
      log_(context_.loop, group, machine, context_.cluster),
      reads_(context_.loop, group, context_.cluster) {
  context_.log = &log_;
  context_.inherited = &inherited_;
}

StandbyRole::~StandbyRole() {
  lifetime_.End();
  driver_.reset();
}

void StandbyRole::UpdateDriver() {
  const Term term = group_->ready() ? group_->term() : Term();
  if (std::exchange(term_, term) == term) return;
  driver_.reset();
  if (group_->ready()) driver_.emplace(&context_, &hooks_);
}

void StandbyRole::Tick() {
  UpdateDriver();
  if (driver_) driver_->Tick();
  reads_.Tick();
}

bool StandbyRole::HasAssigned(GroupId group) const {
  return record().role().epoch() == 0 ||
         (driver_ && term_ == group_->term() && driver_->assigner().HasEpoch(group));
}

v1::StandbyStatus StandbyRole::Describe() const {
  if (driver_) return driver_->Describe();
  return StatusOfRole(record(), inherited_.record(), group_->timestamps().Now());
}

absl::Status StandbyRole::CheckAllowed(const wire::StoreRequest& request) const {
  const GroupRole::Mode mode = record().role().mode();
  if (mode == GroupRole::PRIMARY || !NeedsWritableCluster(request)) return absl::OkStatus();
  return mode == GroupRole::STANDBY ? shard::StandbyError() : shard::FencingError();
}

void StandbyRole::Handle(const internal::v1::StandbyRequest& request, const StoreDone& done) {
  auto respond = [this, done](const absl::Status& status) {
    if (!status.ok()) return done(status);
    if (!group_->ready()) return done(LeaderChangedError());
    Tick();
    internal::v1::StandbyResponse response;
    *response.mutable_status() = Describe();
    done(WrapStandby(response));
  };
  auto supported = [this] {
    return CheckClusterVersion("a standby needs", kStandbyClusterVersion,
                               context_.cluster->identity().version);
  };
  // The version of a new cluster rises within seconds.
  reads_.Await(std::chrono::seconds(2), supported, [=, this](const absl::Status& status) {
    if (!status.ok()) return done(status);
    UpdateDriver();
    if (!driver_) return done(LeaderChangedError());
    if (request.has_change()) return Change(request.change(), respond);
    if (!request.has_offer()) return reads_.Confirm(respond);
    Offer(request.offer(), done);
  });
}

void StandbyRole::Offer(const internal::v1::OfferRequest& request, const StoreDone& done) {
  auto respond = [check_empty = request.check_keys() ? hooks_.check_empty : nullptr,
                  done](const absl::StatusOr<internal::v1::StandbyOffer>& offer) {
    if (!offer.ok()) return done(offer.status());
    internal::v1::StandbyResponse response;
    *response.mutable_offer() = *offer;
    if (check_empty == nullptr) return done(WrapStandby(response));
    check_empty([response, done](const absl::Status& empty) mutable {
      if (!empty.ok() && !absl::IsFailedPrecondition(empty)) return done(empty);
      response.mutable_offer()->set_empty(empty.ok());
      done(WrapStandby(response));
    });
  };
  driver_->followers().Offer(request, respond);
}

void StandbyRole::Change(const v1::ChangeStandbyRequest& request, const Done& done) {
  // A deposed leader must not confirm a change that its record happens to have already.
  auto update = [this, done](const StandbyLog::Change& change) {
    log_.Update(change, [this, done](const absl::Status& status) {
      status.ok() ? reads_.Confirm(done) : done(status);
    });
  };
  if (request.has_follow()) {
    absl::Status valid = CheckFollow(request.follow(), context_.cluster_id.value());
    return valid.ok() ? Follow(request.follow(), 0, record().role().epoch(), done) : done(valid);
  }
  if (request.has_promote())
    return update(
        std::bind_front(&StandbyRole::RecordPromotion, this, request.promote().planned()));
  if (request.abort()) return update(AbortPlanned);
  if (request.has_forget()) return update(std::bind_front(ForgetFollower, request.forget()));
  done(absl::InvalidArgumentError("the request has no change"));
}

absl::Status StandbyRole::RecordPromotion(bool planned, StandbyRecord* record) const {
  const ClusterFacts& facts = context_.facts();
  if (record->role().mode() == GroupRole::PRIMARY) return absl::OkStatus();
  record->clear_refusal();
  if (!planned) {
    // The groups may know of a later round than a recovered controller.
    const bool recovered = record->role().mode() == GroupRole::STANDBY &&
                           record->recovered_at() != facts.recovered_at.value();
    if (recovered &&
        !(driver_ && driver_->assigner().AllAssigned() && !driver_->assigner().NewerRole()))
      return absl::UnavailableError("not all groups have reported their replicated time yet");
    return Promote(facts, /*forced=*/true, record);
  }
  if (!record->stopped().empty()) {
    return absl::FailedPreconditionError(
        "a promotion cannot be planned, because this standby has stopped: " + record->stopped());
  }
  if (!IsFollowing(*record) || record->has_intent()) {
    return absl::FailedPreconditionError(
        "this cluster follows no primary, so a promotion cannot be planned: see kvctl standby "
        "status");
  }
  if (!HasCompleteCopy(*record)) return Promote(facts, /*forced=*/false, record);
  if (record->planned() != StandbyRecord::FENCING_PRIMARY)
    record->set_planned(StandbyRecord::CATCHING_UP);
  return absl::OkStatus();
}

void StandbyRole::Follow(const v1::ChangeStandbyRequest::Follow& request, int address,
                         uint64_t epoch, const Done& done) {
  internal::v1::PrimaryAddress primary;
  primary.add_addresses(request.addresses(address));
  internal::v1::OfferRequest probe;
  probe.set_probe(true);
  for (auto& position : PositionsOf(record(), context_.history->machine().record()))
    *probe.add_positions() = std::move(position);
  auto take = [this, alive = lifetime_.Observe(), request, address, primary, done,
               epoch](const absl::StatusOr<internal::v1::StandbyOffer>& offer) {
    if (alive.expired() || !group_->ready()) return done(LeaderChangedError());
    if (!offer.ok() && address + 1 < request.addresses_size())
      return Follow(request, address + 1, epoch, done);
    if (!offer.ok()) return done(ProbeError(offer.status()));
    if (std::ranges::count(offer->upstream(), context_.cluster->identity().birth) != 0)
      return done(OwnStandbyError(request.addresses(address)));
    if (!offer->delay().empty()) return done(BusyError("the primary " + offer->delay(), 100));
    if (epoch != record().role().epoch())
      return done(BusyError("this cluster is changing its role", 100));
    StandbyRecord::Intent intent;
    intent.set_common(offer->common());
    intent.set_discard(request.discard());
    internal::v1::StandbySource* source = intent.mutable_source();
    source->mutable_primary()->set_cluster_id(offer->cluster_id());
    source->mutable_primary()->set_nonce(offer->history().nonce());
    *source->mutable_primary()->mutable_addresses() = request.addresses();
    source->set_history_percent(request.history_percent());
    *source->mutable_history() = offer->history();
    RecordIntent(std::move(intent), primary, request.discard_cluster_id() != 0, done);
  };
  RequestOffer(context_, primary, std::move(probe), std::move(take));
}

void StandbyRole::RecordIntent(StandbyRecord::Intent intent,
                               const internal::v1::PrimaryAddress& primary, bool confirmed,
                               const Done& done) {
  const ClusterFacts& facts = context_.facts();
  const bool same = IsFollowing(record()) && !record().has_intent() &&
                    record().source().primary().nonce() == intent.source().primary().nonce();
  intent.set_common(ReachableTimestamp(record(), facts, intent.common()));
  auto change = [this, intent, same, epoch = record().role().epoch()](StandbyRecord* changed) {
    if (changed->role().epoch() != epoch ||
        (changed->role().mode() == GroupRole::PRIMARY && !IsSettledPrimary(*changed)))
      return BusyError("this cluster is changing its role", 100);
    changed->clear_refusal();
    if (same) {
      *changed->mutable_source()->mutable_primary() = intent.source().primary();
      changed->mutable_source()->set_history_percent(intent.source().history_percent());
      return absl::OkStatus();
    }
    if (changed->role().mode() == GroupRole::PRIMARY) BeginFence(context_.facts(), changed);
    *changed->mutable_intent() = intent;
    return absl::OkStatus();
  };
  if (same || (intent.discard() && confirmed) || !DiscardsWrites(record(), intent.common()))
    return log_.Update(change, done);

  // An empty primary usually means that the operator has exchanged the two addresses.
  const absl::Status exchanged = EmptyPrimaryError(context_.cluster_id.value());
  auto unless_empty = [this, alive = lifetime_.Observe(), change, done](const Done& refuse) {
    hooks_.check_empty([this, alive, change, done, refuse](const absl::Status& empty) {
      if (alive.expired()) return done(LeaderChangedError());
      empty.ok() ? log_.Update(change, done) : refuse(empty);
    });
  };
  if (intent.discard()) {
    return AskIfEmpty(primary, done, [=, this](bool primary_is_empty) {
      if (!primary_is_empty) return log_.Update(change, done);
      unless_empty([done, exchanged](const absl::Status&) { done(exchanged); });
    });
  }
  auto refuse = [=, this, common = intent.common()] {
    AskIfEmpty(primary, done, [=](bool primary_is_empty) {
      done(primary_is_empty ? exchanged : DiscardError(common));
    });
  };
  if (intent.common() != 0) return refuse();
  unless_empty([done, refuse](const absl::Status& cause) {
    absl::IsFailedPrecondition(cause) ? refuse() : done(cause);
  });
}

void StandbyRole::AskIfEmpty(const internal::v1::PrimaryAddress& primary, const Done& done,
                             std::function<void(bool)> then) {
  internal::v1::OfferRequest probe;
  probe.set_probe(true);
  probe.set_check_keys(true);
  RequestOffer(context_, primary, std::move(probe),
               [this, alive = lifetime_.Observe(), done,
                then = std::move(then)](const absl::StatusOr<internal::v1::StandbyOffer>& offer) {
                 if (alive.expired() || !group_->ready()) return done(LeaderChangedError());
                 offer.ok() ? then(offer->empty()) : done(ProbeError(offer.status()));
               });
}

}  // namespace kvd::node
