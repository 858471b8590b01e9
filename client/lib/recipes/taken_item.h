// A work item that this client has claimed.
#pragma once

#include <atomic>
#include <memory>
#include <utility>

#include "client/lib/recipes/claim_lease.h"
#include "client/lib/recipes/queue_keys.h"

namespace kvd::recipes {

class TakenItem final : public QueueItem {
 public:
  // `shares_lease`: other items need the lease, so a release deletes only this item's claim.
  TakenItem(Client* client, QueueKeys keys, QueueOptions options, StoredItem item,
            std::shared_ptr<ClaimLease> lease, bool shares_lease)
      : client_(client),
        keys_(std::move(keys)),
        options_(std::move(options)),
        item_(std::move(item)),
        claim_(keys_.claims() + item_.position),
        lease_(std::move(lease)),
        shares_lease_(shares_lease) {
    lease_->Watch(claim_);
  }
  ~TakenItem() override {
    if (!shares_lease_ || claim_deleted_) return;
    lease_->Ignore(claim_);
    client_->AsyncDelete(claim_, {.conditions = {StillHeld()}}, [](const auto&) {});
  }

  // Each holder writes the claim, and versions of a key only rise.
  uint64_t number() const override { return lease_->version(); }
  Condition StillHeld() const override {
    return Condition::VersionEquals(claim_, lease_->version());
  }
  bool Holds() const override { return !released_ && lease_->lease().Holds(); }
  const std::string& value() const override { return item_.value; }
  uint64_t attempt() const override { return item_.attempts; }
  std::string id() const override { return ItemId(item_.origin, item_.value); }

  absl::Status Release() override {
    if (!shares_lease_) return lease_->lease().Revoke();
    released_ = true;
    lease_->Ignore(claim_);
    return NoteDeleted(client_->Delete(claim_, {.conditions = {StillHeld()}}).status());
  }

  absl::Status Done() override {
    lease_->Ignore(claim_);
    std::vector<Operation> deletes;
    for (std::string& key : keys_.KeysOf(item_))
      deletes.push_back(Operation::Delete(std::move(key)));
    auto gone = client_->Batch(deletes, {.conditions = {StillHeld()}});
    if (gone.ok() && gone->conditions_held) return NoteDeleted(absl::OkStatus());
    // This client may have deleted the claim itself, which must not end the other claims.
    if (!shares_lease_) lease_->Watch(claim_);
    if (!gone.ok()) return gone.status();
    released_ = true;
    return absl::AbortedError(
        "this client's claim has expired or was deleted: another client may have taken the work");
  }

  absl::Status DoneIn(Transaction& transaction) override {
    lease_->Ignore(claim_);
    keys_.Remove(transaction, item_);
    return transaction.Require(StillHeld());
  }

  absl::Status Retry(std::chrono::milliseconds delay) override {
    QueueOptions options = options_;
    options.retry_delay = delay;
    return NoteDeleted(client_->Transact([&](Transaction& t) {
      absl::Status held = DoneIn(t);
      return held.ok() ? keys_.Requeue(t, item_, options) : held;
    }));
  }

 private:
  absl::Status NoteDeleted(absl::Status deletion) {
    if (deletion.ok()) claim_deleted_ = true;
    return deletion;
  }

  Client* const client_;
  const QueueKeys keys_;
  const QueueOptions options_;
  const StoredItem item_;
  const std::string claim_;
  const std::shared_ptr<ClaimLease> lease_;
  const bool shares_lease_;
  std::atomic<bool> released_ = false;
  std::atomic<bool> claim_deleted_ = false;
};

}  // namespace kvd::recipes
