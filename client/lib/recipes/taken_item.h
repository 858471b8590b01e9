// A work item that this client has claimed.
#pragma once

#include <memory>
#include <string>

#include "client/lib/kv/client_impl.h"
#include "client/lib/recipes/claim_lease.h"
#include "kvd/queue.h"

namespace kvd::recipes {

class TakenItem final : public QueueItem {
 public:
  TakenItem(client::ClientImpl* client, const v1::TakeRequest& take, v1::QueueItem item,
            std::shared_ptr<ClaimLease> lease);
  ~TakenItem() override;

  client::KeptLease& lease() const { return lease_->lease(); }
  const std::string& receipt() const { return item_.receipt(); }
  // Leaves the claim to another process, which has to finish the item before the lease expires.
  // Requires: the item was taken alone.
  void Detach();

  // Each holder writes the claim, and versions of a key only rise.
  uint64_t number() const override { return lease_->version(); }
  Condition StillHeld() const override {
    return Condition::VersionEquals(item_.claim_key(), lease_->version());
  }
  bool Holds() const override { return lease_->Holds(item_.claim_key()); }
  const std::string& value() const override { return item_.value(); }
  uint64_t attempt() const override { return item_.attempt(); }
  std::string id() const override { return item_.id(); }

  absl::Status Release() override;
  absl::Status Done() override;
  absl::Status DoneIn(Transaction& transaction) override;
  absl::Status Retry(std::chrono::milliseconds delay) override;
  absl::Status Return() override;

 private:
  RequestItem FinishItem(v1::FinishRequest::Action action) const;
  // `if_lost` is the code of the result if the item is no longer held.
  absl::Status Finish(RequestItem request, absl::StatusCode if_lost);

  client::ClientImpl* const client_;
  const std::string queue_;
  const v1::RetryOptions retry_;
  const v1::QueueItem item_;
  const std::shared_ptr<ClaimLease> lease_;
};

// The error of an item that Finish has not finished.
absl::Status ItemLostError(absl::StatusCode code);

// A negative delay counts as none.
inline uint64_t DelayMillis(std::chrono::milliseconds delay) {
  return delay.count() > 0 ? static_cast<uint64_t>(delay.count()) : 0;
}

}  // namespace kvd::recipes
