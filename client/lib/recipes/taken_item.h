// A work item that this client has claimed.
#pragma once

#include <memory>
#include <utility>

#include "client/lib/kv/kept_lease.h"
#include "client/lib/recipes/queue_keys.h"

namespace kvd::recipes {

struct Claim {
  Entry item;
  uint64_t version = 0;  // of the claim's key
  uint64_t attempt = 0;
};

class TakenItem : public QueueItem {
 public:
  TakenItem(Client* client, QueueKeys keys, QueueOptions options, Claim claim,
            std::unique_ptr<Lease> lease)
      : client_(client),
        keys_(std::move(keys)),
        options_(std::move(options)),
        claim_(std::move(claim)),
        lease_(std::move(lease)) {
    WatchClaim();
  }

  // Each holder writes the claim, and versions of a key only rise.
  uint64_t number() const override { return claim_.version; }
  Condition StillHeld() const override {
    return Condition::VersionEquals(keys_.Claim(claim_.item.number), claim_.version);
  }
  bool Holds() const override { return lease_->Holds(); }
  absl::Status Release() override { return lease_->Revoke(); }
  const std::string& value() const override { return claim_.item.value.bytes; }
  uint64_t attempt() const override { return claim_.attempt; }

  absl::Status Done() override {
    IgnoreClaim();
    uint64_t number = claim_.item.number;
    auto gone = client_->Batch(
        {Operation::Delete(keys_.Item(number)), Operation::Delete(keys_.Claim(number)),
         Operation::Delete(keys_.Attempts(number))},
        {.conditions = {StillHeld()}});
    if (gone.ok() && gone->conditions_held) return absl::OkStatus();
    WatchClaim();
    if (!gone.ok()) return gone.status();
    return absl::AbortedError(
        "this client's claim has expired or was deleted: another client may have taken the work");
  }

  absl::Status DoneIn(Transaction& transaction) override {
    IgnoreClaim();
    keys_.Remove(transaction, claim_.item.number);
    return transaction.Require(StillHeld());
  }

  absl::Status Retry(std::chrono::milliseconds delay) override {
    QueueOptions options = options_;
    options.retry_delay = delay;
    return client_->Transact([&](Transaction& t) {
      absl::Status held = DoneIn(t);
      return held.ok() ? keys_.Requeue(t, claim_.item, claim_.attempt, options) : held;
    });
  }

 private:
  void WatchClaim() {
    client::DependOn(lease_.get(), {keys_.Claim(claim_.item.number), claim_.version});
  }
  // This client's own deletion of the claim is not a loss.
  void IgnoreClaim() { client::DependOn(lease_.get(), {}); }

  Client* const client_;
  const QueueKeys keys_;
  const QueueOptions options_;
  const Claim claim_;
  const std::unique_ptr<Lease> lease_;
};

}  // namespace kvd::recipes
