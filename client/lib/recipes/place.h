// A place in a line: a key that is put with a lease of its own, and has the next number of the
// line. A transaction gives each place its number, so no two have the same.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "client/lib/recipes/entries.h"
#include "kvd/recipes.h"

namespace kvd::recipes {

// The prefix of the places, or the work items, of a name.
inline std::string LineOf(std::string_view name) { return std::string(name) + '/'; }

class Place : public Held {
 public:
  // Gets in line. The key's value is `kind`, and then the owner.
  static absl::StatusOr<std::unique_ptr<Place>> Take(Client* client, std::string_view name,
                                                     char kind, const HoldOptions& options);

  // Which places ahead matter: as a scan of them, and whether this one's turn has come.
  struct Turn {
    bool last_only = false;  // the one just ahead
    uint64_t limit = 0;      // so many of the first ones; 0: all
    std::function<bool(const std::vector<Entry>& ahead)> has_come;
  };
  // ABORTED if the place has expired or was deleted. After success, the place is lost when its key
  // is deleted or overwritten.
  absl::Status Await(const Turn& turn, std::chrono::milliseconds wait);

  const std::string& key() const { return key_; }
  // As KeptLease::HeldUntil. Requires: the client is one that Client::Connect has returned.
  Clock::time_point HeldUntil() const;

  uint64_t number() const override { return number_; }
  // Requires: Await has succeeded. A copy of the key, as an import writes it, has another version.
  Condition StillHeld() const override { return Condition::VersionEquals(key_, version_); }
  bool Holds() const override { return lease_->Holds(); }
  absl::Status Release() override { return lease_->Revoke(); }

 private:
  Place(Client* client, std::string_view name) : client_(client), name_(name) {}

  Client* const client_;
  const std::string name_;
  uint64_t number_ = 0;
  std::string key_;
  uint64_t version_ = 0;  // of the key
  std::unique_ptr<Lease> lease_;
};

}  // namespace kvd::recipes
