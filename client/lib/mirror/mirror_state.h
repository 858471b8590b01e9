// The rows of a mirror, and the reads of them. Thread-safe; sends no requests.
#pragma once

#include <condition_variable>
#include <deque>
#include <mutex>

#include "kvd/mirror.h"

namespace kvd::client {

class MirrorState : public Mirror {
 public:
  explicit MirrorState(std::string_view prefix) : prefix_(prefix) {}

  // Replaces all rows with a snapshot.
  void Reset(Rows rows, uint64_t timestamp);
  // Adds the next response of the watch that follows the snapshot.
  void Apply(Changes response);
  // All later reads return this error.
  void Fail(absl::Status status);

  absl::StatusOr<std::optional<Value>> Get(std::string_view key) const override;
  absl::StatusOr<Rows> Items() const override;
  uint64_t timestamp() const override;
  std::chrono::milliseconds staleness() const override;
  absl::Status WaitFor(uint64_t timestamp, std::chrono::milliseconds wait) const override;

 private:
  // Requires: mutex_ is held.
  void SetTimestamp(uint64_t timestamp);

  const std::string prefix_;
  mutable std::mutex mutex_;
  mutable std::condition_variable changed_;
  Rows rows_;
  std::deque<Change> unresolved_;  // above timestamp_: the rest of their transaction may follow
  uint64_t timestamp_ = 0;
  std::chrono::steady_clock::time_point advanced_at_;
  absl::Status failure_;
};

}  // namespace kvd::client
