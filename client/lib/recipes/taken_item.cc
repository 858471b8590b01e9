#include "client/lib/recipes/taken_item.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::recipes {
namespace {

// The claim may outlast its item, if an undo has replaced that, for example.
void RemoveClaim(Client* client, ClaimLease& lease, const std::string& claim, bool deleted) {
  if (!lease.Remove(claim, deleted)) return;
  client->AsyncDelete(claim, {.conditions = {Condition::VersionEquals(claim, lease.version())}},
                      [](const auto&) {});
}

}  // namespace

absl::Status ItemLostError(absl::StatusCode code) {
  return {code,
          "the claim has expired or was deleted, or its item has changed: another client may have "
          "taken the work"};
}

TakenItem::TakenItem(client::ClientImpl* client, const v1::TakeRequest& take, v1::QueueItem item,
                     std::shared_ptr<ClaimLease> lease)
    : client_(client),
      queue_(take.name()),
      retry_(take.retry()),
      item_(std::move(item)),
      lease_(std::move(lease)) {
  lease_->Add(item_.claim_key());
}

TakenItem::~TakenItem() {
  if (!lease_->SetState(item_.claim_key(), ClaimLease::State::kReleased)) return;
  client_->ReleaseLater(
      FinishItem(v1::FinishRequest::ABANDON),
      [client = client_, lease = lease_, claim = item_.claim_key()](const auto& response) {
        RemoveClaim(client, *lease, claim, response.ok() && response->finish().finished());
      });
}

void TakenItem::Detach() {
  lease_->lease().Detach();
  lease_->Remove(item_.claim_key(), /*deleted=*/false);
}

RequestItem TakenItem::FinishItem(v1::FinishRequest::Action action) const {
  RequestItem request;
  request.mutable_finish()->set_name(queue_);
  request.mutable_finish()->set_receipt(item_.receipt());
  request.mutable_finish()->set_action(action);
  return request;
}

absl::Status TakenItem::Finish(RequestItem request, absl::StatusCode if_lost) {
  if (absl::Status may = client_->CheckMayWait("Finish"); !may.ok()) return may;
  const std::string& claim = item_.claim_key();
  const bool abandons = request.finish().action() == v1::FinishRequest::ABANDON;
  lease_->SetState(claim, abandons ? ClaimLease::State::kReleased : ClaimLease::State::kFinishing);
  auto response = client_->CallRecipe("Finish", std::move(request));
  const bool finished = response.ok() && response->finish().finished();
  if (response.ok() || abandons) {
    RemoveClaim(client_, *lease_, claim, finished);
    return !response.ok() || finished ? response.status() : ItemLostError(if_lost);
  }
  // The item is still held, and the call can be repeated. But if this client has deleted the claim
  // itself, that must not end the other claims.
  lease_->ForbidReuse();
  if (!IsOutcomeUnknown(response.status()) || !lease_->IsShared())
    lease_->SetState(claim, ClaimLease::State::kWatched);
  return response.status();
}

absl::Status TakenItem::Release() {
  return Finish(FinishItem(v1::FinishRequest::ABANDON), absl::StatusCode::kOk);
}

absl::Status TakenItem::Done() {
  return Finish(FinishItem(v1::FinishRequest::DONE), absl::StatusCode::kAborted);
}

absl::Status TakenItem::Retry(std::chrono::milliseconds delay) {
  RequestItem request = FinishItem(v1::FinishRequest::RETRY);
  *request.mutable_finish()->mutable_retry() = retry_;
  request.mutable_finish()->mutable_retry()->set_delay_ms(DelayMillis(delay));
  return Finish(std::move(request), absl::StatusCode::kFailedPrecondition);
}

absl::Status TakenItem::Return() {
  return Finish(FinishItem(v1::FinishRequest::RETURN), absl::StatusCode::kFailedPrecondition);
}

absl::Status TakenItem::DoneIn(Transaction& transaction) {
  for (const v1::Condition& condition : item_.done_conditions()) {
    if (!condition.has_version_equals()) {
      return absl::UnimplementedError(
          absl::StrCat("the store requires a condition on key ", Printable(condition.key()),
                       " that this client does not know: upgrade the client"));
    }
    absl::Status required =
        transaction.Require(Condition::VersionEquals(condition.key(), condition.version_equals()));
    if (!required.ok()) return required;
  }
  lease_->SetState(item_.claim_key(), ClaimLease::State::kFinishing);
  for (const std::string& key : item_.done_keys()) transaction.Delete(key);
  // Without this callback, the item's destructor ends the lease.
  (void)transaction.OnCommit([lease = lease_, claim = item_.claim_key()](uint64_t) {
    lease->Remove(claim, /*deleted=*/true);
  });
  return absl::OkStatus();
}

}  // namespace kvd::recipes
