// What a LeaseKeeper answers.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/names/user_names.h"
#include "proto/types/error.h"
#include "proto/types/lease_records.h"
#include "server/request/lease/lease_keeper.h"
#include "server/request/protocol/lease_check.h"
#include "server/request/protocol/translate.h"

namespace kvd::lease {
namespace {

constexpr size_t kWaitingMax = 10'000;

const std::string& NewOwner(const v1::LeaseRequest& grant) {
  return grant.has_restore() ? grant.restore().owner() : grant.user();
}

RequestItem GrantRecords(uint64_t id, uint64_t ttl_ms, const std::string& owner,
                         uint64_t ended_at) {
  RequestItem item;
  v1::BatchRequest* batch = item.mutable_batch();
  v1::Condition* ended = batch->add_conditions();
  ended->set_key(EndedKey(id));
  ended_at == 0 ? ended->set_absent(true) : ended->set_version_equals(ended_at);
  v1::BatchOperation* record = batch->add_operations();
  record->set_key(LeaseKey(id));
  record->mutable_put()->set_value(EncodeTtl(ttl_ms));
  if (owner.empty()) return item;
  record = batch->add_operations();
  record->set_key(OwnerKey(id));
  record->mutable_put()->set_value(owner);
  return item;
}

}  // namespace

void LeaseKeeper::Begin(GroupId group, const v1::LeaseRequest& request, Done done) {
  groups_.insert(group);
  Refresh();
  if (loaded_) return Answer(request, done);
  std::optional<Office> office;
  if (!HasLeases(&office)) return done(NotLeaderError(group, StoreId(), ""));
  if (waiting_.size() >= kWaitingMax)
    return done(BusyError("too many requests are waiting for a new leader", 50));
  waiting_.push_back({request, std::move(done)});
}

// The gate has checked this too, but a lease may have been granted since.
absl::Status LeaseKeeper::CheckOwner(const v1::LeaseRequest& request) const {
  if (!request.restricted()) return absl::OkStatus();
  for (uint64_t id : request.lease_ids()) {
    const LeaseTerms::Lease* lease = terms_.Find(id);
    if (lease != nullptr && !lease->owner.empty() && lease->owner != request.user())
      return NotOwnerError(NameOfOwner(request.user()), id);
  }
  return absl::OkStatus();
}

void LeaseKeeper::Revoke(const v1::LeaseRequest& request, const Done& done) {
  uint64_t id = request.lease_ids(0);
  // Another user's grant of this id may be in flight.
  bool unknown = terms_.Find(id) == nullptr && !ending_.contains(id);
  request.restricted() && unknown ? Show(request, done) : End(id, done);
}

void LeaseKeeper::Answer(const v1::LeaseRequest& request, const Done& done) {
  absl::Status allowed = CheckOwner(request);
  if (!allowed.ok()) return done(allowed);
  switch (request.action()) {
    case v1::LeaseRequest::GRANT: return Grant(request, done);
    case v1::LeaseRequest::KEEP_ALIVE: return KeepAlive(request, done);
    case v1::LeaseRequest::REVOKE: return Revoke(request, done);
    default: return Show(request, done);
  }
}

void LeaseKeeper::Tell(uint64_t id, v1::LeaseResponse* response) const {
  auto* told = response->add_leases();
  told->set_lease_id(id);
  const LeaseTerms::Lease* lease = terms_.Find(id);
  if (lease == nullptr) return;
  told->set_ttl_ms(lease->ttl_ms);
  told->set_owner(NameOfOwner(lease->owner));
  told->set_owner_id(IdOfOwner(lease->owner));
  Duration left = std::max<Duration>(lease->until - loop_->Now(), Duration::zero());
  told->set_left_ms(static_cast<uint64_t>(std::chrono::duration_cast<milliseconds>(left).count()));
}

void LeaseKeeper::Confirm(const Done& done, std::function<void()> then) {
  shard::DataGroup* here = router_->To(office_->group).here;
  here->reads().Prepare({}, [this, alive = lifetime_.Observe(), round = round_, done,
                             then = std::move(then)](const auto& point) {
    if (alive.expired()) return done(Stopping());
    if (!point.ok()) return done(point.status());
    Refresh();
    bool same = loaded_ && round == round_;
    if (!same || !router_->To(office_->group).here->reads().Confirm(*point))
      return done(NotLeaderError(GroupId(), StoreId(), ""));
    then();
  });
}

void LeaseKeeper::KeepAlive(const v1::LeaseRequest& request, const Done& done) {
  Confirm(done, [this, request, done] {
    v1::LeaseResponse response;
    for (uint64_t id : request.lease_ids()) {
      const LeaseTerms::Lease* lease = terms_.Find(id);
      if (lease != nullptr) terms_.Begin(id, lease->ttl_ms, loop_->Now());
      Tell(id, &response);
    }
    tidying_->Continue();
    done(std::move(response));
  });
}

void LeaseKeeper::Show(const v1::LeaseRequest& request, const Done& done) {
  Confirm(done, [this, request, done] {
    if (request.keys()) return ShowKeys(request.lease_ids(0), done);
    v1::LeaseResponse response;
    for (uint64_t id : request.lease_ids()) Tell(id, &response);
    if (request.lease_ids().empty()) {
      for (const auto& [id, lease] : terms_.all()) {
        if (!lease.ends) Tell(id, &response);
      }
    }
    done(std::move(response));
  });
}

void LeaseKeeper::ShowKeys(uint64_t id, const Done& done) {
  FindAttached(InOffice(), AttachedTo(id), kLeaseKeysShownMax,
               [this, alive = lifetime_.Observe(), id, done](const auto& found) {
                 if (alive.expired()) return done(Stopping());
                 if (!found.ok()) return done(found.status());
                 v1::LeaseResponse response;
                 Tell(id, &response);
                 auto* lease = response.mutable_leases(0);
                 for (const AttachedKeys::Key& key : found->keys) {
                   if (key.attached) lease->add_keys(key.key);
                 }
                 lease->set_more_keys(found->more);
                 done(std::move(response));
               });
}

Holding LeaseKeeper::HoldingOf(const std::string& owner) const {
  const size_t own = terms_.OwnedBy(owner);
  return {HolderOfUser(NameOfOwner(owner)), "leases", own,
          LeaseShareOf(capacity_, terms_.all().size() - own, kLeasesMax)};
}

void LeaseKeeper::ListHoldings(std::vector<Holding>* out) const {
  for (const auto& [owner, count] : terms_.counts()) out->push_back(HoldingOf(owner));
}

void LeaseKeeper::Grant(const v1::LeaseRequest& request, const Done& done) {
  uint64_t id = request.lease_ids().empty() ? loop_->random().Next() | 1 : request.lease_ids(0);
  uint64_t ttl_ms = request.ttl_ms();
  if (!router_->To(office_->group).here->CanLease()) {
    return done(absl::FailedPreconditionError("leases need cluster version 5: finish the upgrade"));
  }
  if (const LeaseTerms::Lease* lease = terms_.Find(id)) {
    if (lease->ttl_ms != ttl_ms) {
      return done(
          absl::AlreadyExistsError(absl::StrCat("lease ", id, " was already granted with a TTL of ",
                                                lease->ttl_ms, " ms, not ", ttl_ms)));
    }
    const std::string& restored = request.restore().owner();
    if (!restored.empty() && !lease->owner.empty() && lease->owner != restored) {
      return done(absl::AlreadyExistsError(
          absl::StrCat("lease ", id, " is owned by user ", NameOfOwner(lease->owner),
                       ", not by the backup's user ", NameOfOwner(restored))));
    }
    v1::LeaseRequest keep;
    keep.add_lease_ids(id);
    return KeepAlive(keep, done);
  }
  if (ending_.contains(id))
    return done(BusyError("the previous lease with this id is still being deleted", 50));
  const bool owned = router_->To(office_->group).here->CanRecordLeaseOwners();
  const Holding held = HoldingOf(owned ? NewOwner(request) : "");
  if (held.count >= held.limit)
    return done(absl::ResourceExhaustedError("too many leases: " + held.LimitText()));
  WriteGrant(request, id, /*ended_at=*/0, done);
}

void LeaseKeeper::WriteGrant(const v1::LeaseRequest& request, uint64_t id, uint64_t ended_at,
                             const Done& done) {
  uint64_t ttl_ms = request.ttl_ms();
  bool owned = router_->To(office_->group).here->CanRecordLeaseOwners();
  std::string owner = owned ? NewOwner(request) : "";
  RequestItem item = GrantRecords(id, ttl_ms, owner, ended_at);
  InOffice()(std::move(item), [this, alive = lifetime_.Observe(), office = *office_, id, ttl_ms,
                               owner, request, done](const ResponseItem& out) {
    if (alive.expired()) return done(Stopping());
    absl::Status status = service::ErrorOf(out);
    if (!status.ok()) {
      // It may have been written: then only its record tells of it.
      if (ReasonOf(status) == ErrorReason::kOutcomeUnknown) BeginAnew();
      return done(absl::UnavailableError(status.message()));
    }
    if (!out.batch().conditions_held()) {
      uint64_t ended = out.batch().current_version();
      if (!request.has_restore() || ended > request.restore().ended_before())
        return done(absl::FailedPreconditionError(
            absl::StrCat("lease ", id, " has expired or was revoked")));
      if (!IsStillLeader(office) || router_->To(office.group).here == nullptr)
        return done(NotLeaderError(GroupId(), StoreId(), ""));
      return WriteGrant(request, id, ended, done);
    }
    v1::LeaseResponse response;
    if (IsStillLeader(office)) {
      terms_.Begin(id, ttl_ms, loop_->Now());
      terms_.SetOwner(id, owner);
      WakeAt(terms_.Find(id)->until);
      Tell(id, &response);
    } else {
      // The next leader has found it.
      auto* lease = response.add_leases();
      lease->set_lease_id(id);
      lease->set_ttl_ms(ttl_ms);
      lease->set_left_ms(ttl_ms);
      lease->set_owner(NameOfOwner(owner));
      lease->set_owner_id(IdOfOwner(owner));
    }
    done(std::move(response));
  });
}

}  // namespace kvd::lease
