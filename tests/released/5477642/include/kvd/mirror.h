// A copy of the keys of a prefix in this process's memory, which a watch keeps up to date.
//
//   auto config = kvd::Mirror::Open(client.get(), "config/");
//   if (!config.ok()) return config.status();
//   auto colour = (*config)->Get("config/colour");  // sends no request
//
// The copy is always the state of the prefix at one timestamp, so it never has part of a
// transaction. While no store responds, reads return the last state and staleness() grows.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "kvd/client.h"

namespace kvd {

// Thread-safe. Must not outlive the client. After a permanent error of its watch, such as a revoked
// permission, Get, Items and WaitFor return that error.
class Mirror {
 public:
  // Returns when the prefix is loaded. The mirror has one thread of its own.
  static absl::StatusOr<std::unique_ptr<Mirror>> Open(Client* client, std::string_view prefix);
  // During a reload, this waits for at most the client's deadline.
  virtual ~Mirror() = default;

  // `key` includes the prefix; INVALID_ARGUMENT otherwise.
  virtual absl::StatusOr<std::optional<Value>> Get(std::string_view key) const = 0;
  // A copy of all keys at one timestamp.
  using Rows = std::map<std::string, Value, std::less<>>;
  virtual absl::StatusOr<Rows> Items() const = 0;

  // The mirror has every write up to this timestamp.
  virtual uint64_t timestamp() const = 0;
  // The age of timestamp() by this machine's clock, and at least the time since it last advanced.
  // It is an upper bound: the timestamps of an idle cluster advance only every few seconds.
  virtual std::chrono::milliseconds staleness() const = 0;
  // Waits until the mirror has reached the timestamp, such as the version of a write.
  // DEADLINE_EXCEEDED after `wait`.
  virtual absl::Status WaitFor(uint64_t timestamp, std::chrono::milliseconds wait =
                                                       std::chrono::milliseconds::max()) const = 0;
};

}  // namespace kvd
