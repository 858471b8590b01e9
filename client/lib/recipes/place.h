// A place in the line of a lock, an election or a barrier: a key with a lease of its own.
#pragma once

#include <atomic>
#include <memory>
#include <string>

#include "client/lib/kv/client_impl.h"
#include "kvd/recipes.h"

namespace kvd::recipes {

class Place final : public Held {
 public:
  // Enters the line, and waits for the turn. `request` has the name, the mode and the permits.
  // ABORTED if the place has expired or was deleted meanwhile. Unless it is a party's, the place is
  // lost when its key is deleted or overwritten later.
  static absl::StatusOr<std::unique_ptr<Place>> Acquire(Client* client, v1::AcquireRequest request,
                                                        const HoldOptions& options);

  Place(client::ClientImpl* client, const std::string& name, const v1::AcquireResponse& entered,
        std::shared_ptr<client::KeptLease> lease);
  ~Place() override;

  const std::string& key() const { return key_; }
  client::KeptLease& lease() const { return *lease_; }
  // Call it if the key is certainly deleted.
  void NoteDeleted();
  // Releases the place together with its lease, which then does not stay in the client's pool.
  absl::Status Revoke();

  uint64_t number() const override { return release_.release().number(); }
  // A copy of the key, as an import writes it, has another version.
  Condition StillHeld() const override {
    return Condition::VersionEquals(key_, release_.release().version());
  }
  bool Holds() const override { return !released_ && lease_->Holds(); }
  absl::Status Release() override;

 private:
  // Ends the hold within this client. Returns false if it has ended before.
  bool BeginRelease();

  client::ClientImpl* const client_;
  const std::string key_;
  const std::shared_ptr<client::KeptLease> lease_;
  RequestItem release_;  // constant after construction
  std::atomic<bool> released_ = false;
};

}  // namespace kvd::recipes
