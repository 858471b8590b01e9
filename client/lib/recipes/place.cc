#include "client/lib/recipes/place.h"

#include "absl/strings/str_cat.h"
#include "client/lib/kv/recipe_call.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::recipes {
namespace {

absl::Status LeaseLostError() {
  return absl::AbortedError("this client's lease has expired or was revoked: try again");
}

// Only a release that has deleted the key proves that the lease has none.
void EndLease(client::KeptLease& lease, const absl::StatusOr<ResponseItem>& response) {
  response.ok() && response->release().released() ? lease.Recycle() : lease.RevokeLater();
}

// Returns the response that has the turn, or the last one of the wait.
absl::StatusOr<v1::AcquireResponse> AwaitTurn(client::ClientImpl* client,
                                              v1::AcquireRequest request, const Lease& lease,
                                              client::RecipeWait* wait) {
  request.set_lease_id(lease.id());
  while (true) {
    *request.mutable_wait() = wait->Next();
    auto response = client::CallRecipe<kv::Acquire>(client, request);
    if (!response.ok() || response->acquired() || wait->over()) return response;
    if (!lease.Holds()) return LeaseLostError();
    request.set_number(response->number());
  }
}

}  // namespace

absl::StatusOr<std::unique_ptr<Place>> Place::Acquire(Client* client, v1::AcquireRequest request,
                                                      const HoldOptions& options) {
  auto impl = client::ClientImpl::Of(client);
  if (!impl.ok()) return impl.status();
  (*impl)->AwaitReleases(request.name());
  client::RecipeWait wait(options.wait);
  request.set_owner(options.owner);
  absl::StatusOr<std::unique_ptr<client::KeptLease>> lease;
  absl::StatusOr<v1::AcquireResponse> response;
  for (bool pooled : {true, false}) {
    lease = (*impl)->LeaseForHold(options.ttl, pooled);
    if (!lease.ok()) return lease.status();
    response = AwaitTurn(*impl, request, **lease, &wait);
    if (!absl::IsNotFound(response.status())) break;
  }
  if (!response.ok()) return response.status();
  auto place = std::make_unique<Place>(*impl, request.name(), *response, *std::move(lease));
  if (!response->acquired()) {
    // Otherwise the places behind would wait for this one until its lease ends.
    response->number() != 0 ? place->Release().IgnoreError() : place->NoteDeleted();
    const std::string& holder = response->holder();
    return absl::DeadlineExceededError(absl::StrCat(
        Printable(request.name()), " is held", holder.empty() ? "" : " by " + Printable(holder)));
  }
  if (request.mode() == v1::AcquireRequest::PARTY) return place;
  if (!place->lease_->SetOnLost(options.on_lost)) return LeaseLostError();
  place->lease_->DependOn({response->key(), response->version()});
  return place;
}

Place::Place(client::ClientImpl* client, const std::string& name,
             const v1::AcquireResponse& entered, std::shared_ptr<client::KeptLease> lease)
    : client_(client), key_(entered.key()), lease_(std::move(lease)) {
  v1::ReleaseRequest* release = release_.mutable_release();
  release->set_name(name);
  release->set_number(entered.number());
  release->set_version(entered.version());
  release->set_lease_id(lease_->id());
}

Place::~Place() {
  if (!BeginRelease()) return;
  client_->ReleaseLater(std::move(release_),
                        [lease = lease_](const auto& response) { EndLease(*lease, response); });
}

bool Place::BeginRelease() {
  if (released_.exchange(true)) return false;
  lease_->SetOnLost(nullptr);
  lease_->DependOn({});
  return true;
}

void Place::NoteDeleted() {
  if (BeginRelease()) lease_->Recycle();
}

absl::Status Place::Revoke() {
  BeginRelease();
  return lease_->Revoke();
}

absl::Status Place::Release() {
  if (absl::Status may = client_->CheckMayWait("Release"); !may.ok()) return may;
  if (!BeginRelease()) return lease_->Revoke();
  auto response = client_->CallRecipe("Release", release_);
  const bool timed_out =
      IsOutcomeUnknown(response.status()) || absl::IsDeadlineExceeded(response.status());
  // A user who has lost the permission for the lock can still revoke the lease.
  if (!response.ok() && !timed_out) return lease_->Revoke();
  EndLease(*lease_, response);
  return response.status();
}

}  // namespace kvd::recipes
