#include "client/lib/mirror/mirror_state.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/lib/connection/time_max.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/timestamp.h"

namespace kvd::client {

void MirrorState::Reset(Rows rows, uint64_t timestamp) {
  std::lock_guard lock(mutex_);
  rows_.swap(rows);
  unresolved_.clear();
  SetTimestamp(timestamp);
}

void MirrorState::Apply(Changes response) {
  std::lock_guard lock(mutex_);
  for (Change& change : response.changes) unresolved_.push_back(std::move(change));
  while (!unresolved_.empty() && unresolved_.front().version <= response.resolved) {
    Change& change = unresolved_.front();
    if (change.deleted) {
      rows_.erase(change.key);
    } else {
      rows_[change.key] = {std::move(change.value), change.version, change.expires_at};
    }
    unresolved_.pop_front();
  }
  if (response.resolved > timestamp_) SetTimestamp(response.resolved);
}

void MirrorState::SetTimestamp(uint64_t timestamp) {
  timestamp_ = timestamp;
  advanced_at_ = std::chrono::steady_clock::now();
  changed_.notify_all();
}

void MirrorState::Fail(absl::Status status) {
  std::lock_guard lock(mutex_);
  failure_ = std::move(status);
  changed_.notify_all();
}

absl::StatusOr<std::optional<Value>> MirrorState::Get(std::string_view key) const {
  if (!key.starts_with(prefix_)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "key ", Printable(key), " is outside the mirrored prefix ", Printable(prefix_)));
  }
  std::lock_guard lock(mutex_);
  if (!failure_.ok()) return failure_;
  auto row = rows_.find(key);
  return row == rows_.end() ? std::optional<Value>() : row->second;
}

absl::StatusOr<Mirror::Rows> MirrorState::Items() const {
  std::lock_guard lock(mutex_);
  if (!failure_.ok()) return failure_;
  return rows_;
}

uint64_t MirrorState::timestamp() const {
  std::lock_guard lock(mutex_);
  return timestamp_;
}

std::chrono::milliseconds MirrorState::staleness() const {
  using std::chrono::milliseconds;
  std::lock_guard lock(mutex_);
  auto now = std::chrono::floor<milliseconds>(std::chrono::system_clock::now().time_since_epoch());
  // A wall clock that is behind the stores' clocks would hide an outage.
  auto silence = std::chrono::floor<milliseconds>(std::chrono::steady_clock::now() - advanced_at_);
  return std::max(silence, now - milliseconds(MillisOf(Timestamp(timestamp_))));
}

absl::Status MirrorState::WaitFor(uint64_t timestamp, std::chrono::milliseconds wait) const {
  std::unique_lock lock(mutex_);
  if (changed_.wait_for(lock, AtMostTimeMax(wait),
                        [&] { return !failure_.ok() || timestamp_ >= timestamp; }))
    return failure_;
  return absl::DeadlineExceededError(
      absl::StrCat("the mirror of ", Printable(prefix_), " is at timestamp ", timestamp_,
                   " and has not reached ", timestamp, " within ", wait.count(), " ms"));
}

}  // namespace kvd::client
