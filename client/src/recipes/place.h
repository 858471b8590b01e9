// A place in a line: a key that is put with a lease of its own, and has the next number of the
// line. A transaction gives each place its number, so no two have the same.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kvd/recipes.h"

namespace kvd::recipes {

using Clock = std::chrono::steady_clock;

// When a wait ends that begins now.
Clock::time_point EndOf(std::chrono::milliseconds wait);
std::chrono::milliseconds Left(Clock::time_point until);

// The key that has the last number of a line.
std::string CounterOf(std::string_view name);
// name + "/" + the number, so that keys are in the order of numbers.
std::string NumberedKey(std::string_view prefix, uint64_t number);
std::optional<uint64_t> NumberIn(std::string_view key);

// A range as it is at one instant.
struct Rows {
  std::vector<std::pair<std::string, std::string>> rows;
  uint64_t timestamp = 0;
};
absl::StatusOr<Rows> Read(Client* client, const ScanOptions& range);
// Waits for a change of [start, end) after the timestamp, or until `until`. Errors end the wait
// too: the caller looks at the range again in any case.
void AwaitChange(Client* client, const std::string& start, const std::string& end, uint64_t after,
                 Clock::time_point until);

class Place : public Held {
 public:
  // Gets in line. `kind` is told to those behind, before the owner.
  static absl::StatusOr<std::unique_ptr<Place>> Take(Client* client, std::string_view name,
                                                     char kind, const HoldOptions& options);

  // Which places ahead matter: as a scan of them, and whether this one's turn has come.
  struct Turn {
    bool last_only = false;  // the one just ahead
    uint64_t limit = 0;      // so many of the first ones; 0: all
    std::function<bool(const Rows& ahead)> has_come;
  };
  absl::Status Await(const Turn& turn, std::chrono::milliseconds wait);

  uint64_t number() const override { return number_; }
  Condition StillHeld() const override { return Condition::Present(key_); }
  bool Holds() const override { return lease_->Holds(); }
  absl::Status Release() override { return lease_->Revoke(); }

 private:
  Place(Client* client, std::string_view name) : client_(client), name_(name) {}

  Client* const client_;
  const std::string name_;
  uint64_t number_ = 0;
  std::string key_;
  std::unique_ptr<Lease> lease_;
};

}  // namespace kvd::recipes
