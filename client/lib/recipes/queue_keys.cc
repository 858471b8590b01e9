#include "client/lib/recipes/queue_keys.h"

#include <algorithm>
#include <cstdlib>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/types/error.h"

namespace kvd::recipes {
namespace {

// Begins the position of a delayed item.
constexpr std::string_view kDelayedMark = "@";

// Puts the value at a free number, `number` if possible. Returns the number used.
absl::StatusOr<uint64_t> PutAtFreeNumber(Transaction& t, const std::string& prefix, uint64_t number,
                                         std::string_view value) {
  for (uint64_t step = 1; number <= kNumberMax; number += step, step *= 2) {
    auto present = t.Get(NumberedKey(prefix, number));
    if (!present.ok()) return present.status();
    if (present->has_value()) continue;
    t.Put(NumberedKey(prefix, number), value);
    return number;
  }
  return LimitError("the number of a work item", kNumberMax, number, "");
}

}  // namespace

std::string ItemId(std::string_view origin, std::string_view value) {
  return absl::StrCat(ToAbsl(origin), "-", absl::Hex(Crc32c(value), absl::kZeroPad8));
}

absl::Status CheckItemCount(uint64_t count) {
  if (count >= 1 && count <= WorkQueue::kBatchMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("count is ", count, ", it must be 1 to ", WorkQueue::kBatchMax));
}

std::vector<std::string> QueueKeys::KeysOf(const StoredItem& item) const {
  std::vector<std::string> keys = {items() + item.position};
  if (!item.position.starts_with(kDelayedMark))
    keys.insert(keys.end(), {claims() + item.position, attempts() + item.position});
  if (item.origin != item.position)
    keys.insert(keys.end(), {origins() + item.position, positions() + item.origin});
  return keys;
}

absl::StatusOr<Entries> QueueKeys::ReadFree(uint64_t count, uint64_t timestamp) const {
  auto taken =
      ReadEntries(client_, {.prefix = claims(), .keys_only = true, .timestamp = timestamp});
  if (!taken.ok()) return taken;
  auto free = ReadEntries(client_, {.prefix = items(),
                                    .limit = taken->rows.size() + count,
                                    .keys_only = true,
                                    .timestamp = timestamp});
  if (!free.ok()) return free;
  std::erase_if(free->rows, [&](const Entry& item) {
    return std::ranges::binary_search(taken->rows, item.number, {}, &Entry::number);
  });
  if (free->rows.size() > count) free->rows.resize(count);
  free->timestamp = taken->timestamp;
  return free;
}

absl::StatusOr<std::vector<StoredItem>> QueueKeys::Read(
    Transaction& t, const std::vector<std::string>& positions) const {
  std::vector<std::string> keys;
  for (const std::string& position : positions)
    keys.insert(keys.end(), {items() + position, claims() + position, attempts() + position,
                             origins() + position});
  auto values = t.MultiGet(keys);
  if (!values.ok()) return values.status();
  std::vector<StoredItem> found;
  auto next = values->begin();
  for (const std::string& position : positions) {
    std::optional<std::string>& value = *next++;
    bool claimed = next++->has_value();
    std::string count = next++->value_or("0");
    std::string origin = next++->value_or(position);
    if (!value) continue;
    if (position.starts_with(kDelayedMark)) {
      count = value->substr(0, value->find(':') + 1);
      value->erase(0, count.size());
    }
    found.push_back({.position = position,
                     .origin = std::move(origin),
                     .value = *std::move(value),
                     .attempts = std::strtoull(count.c_str(), nullptr, 10),
                     .claimed = claimed,
                     .abandoned = !claimed && count.ends_with(kTakenMark)});
  }
  return found;
}

absl::StatusOr<std::string> QueueKeys::Add(Transaction& t, std::string_view value,
                                           uint64_t attempts,
                                           std::chrono::milliseconds delay) const {
  // A delayed item begins with its attempts. A retry without space for them would block the queue.
  constexpr size_t kAttemptsBytesMax = 21;
  if (attempts > 0 && value.size() > kValueBytesMax - kAttemptsBytesMax) delay = {};
  if (delay.count() > 0) {
    auto millis = static_cast<uint64_t>(delay.count());
    if (millis > kTtlMillisMax) return LimitError("delay", kTtlMillisMax, millis, "ms");
    auto due = PutAtFreeNumber(t, delayed(), WallMicros() + millis * 1'000,
                               absl::StrCat(attempts, ":", ToAbsl(value)));
    if (!due.ok()) return due.status();
    return NumberedKey(kDelayedMark, *due);
  }
  auto counter = t.Get(CounterOf(name_));
  if (!counter.ok()) return counter.status();
  uint64_t last = 0;
  if (!counter->has_value()) {
    auto initial = InitialCount(client_, CounterOf(name_));
    if (!initial.ok()) return initial.status();
    last = *initial;
  } else if (!absl::SimpleAtoi(**counter, &last)) {
    return absl::FailedPreconditionError(absl::StrCat("key ", Printable(CounterOf(name_)),
                                                      " has the value ", Printable(**counter),
                                                      ", not a number"));
  }
  auto number = PutAtFreeNumber(t, items(), last + 1, value);
  if (!number.ok()) return number.status();
  t.Put(CounterOf(name_), std::to_string(*number));
  if (attempts != 0) t.Put(NumberedKey(this->attempts(), *number), std::to_string(attempts));
  return NumberedKey("", *number);
}

void QueueKeys::Remove(Transaction& t, const StoredItem& item) const {
  for (const std::string& key : KeysOf(item)) t.Delete(key);
}

absl::Status QueueKeys::Move(Transaction& t, const StoredItem& item,
                             std::chrono::milliseconds delay) const {
  Remove(t, item);
  auto position = Add(t, item.value, item.attempts, delay);
  if (!position.ok() || *position == item.origin) return position.status();
  t.Put(origins() + *position, item.origin);
  t.Put(positions() + item.origin, *position);
  return absl::OkStatus();
}

absl::Status QueueKeys::Requeue(Transaction& t, const StoredItem& item,
                                const QueueOptions& options) const {
  if (!IsExhausted(item.attempts, options)) return Move(t, item, options.retry_delay);
  Remove(t, item);
  return QueueKeys(client_, options.dead_letter).Add(t, item.value, 0, {}).status();
}

absl::Status QueueKeys::Promote(Transaction& t, const std::string& position) const {
  auto found = Read(t, {position});
  if (!found.ok() || found->empty()) return found.status();
  return Move(t, found->front(), {});
}

absl::StatusOr<bool> QueueKeys::Cancel(Transaction& t, std::string_view id) const {
  constexpr size_t kChecksumDigits = 8;
  const std::string origin(id.substr(0, id.find('-')));
  if ((!NumberIn("", origin) && !NumberIn(kDelayedMark, origin)) ||
      id.size() != origin.size() + 1 + kChecksumDigits ||
      id.find_last_not_of("0123456789abcdef") != origin.size())
    return absl::InvalidArgumentError(Printable(id) + " is not the ID of a work item");
  auto moved_to = t.Get(positions() + origin);
  if (!moved_to.ok()) return moved_to.status();
  auto found = Read(t, {moved_to->value_or(origin)});
  if (!found.ok()) return found.status();
  if (found->empty()) {
    if (!moved_to->has_value()) return false;
    // A client up to 0.3.0 has removed the item without these keys, or an undo has moved it back.
    t.Delete(origins() + **moved_to);
    t.Delete(positions() + origin);
    return Cancel(t, id);
  }
  const StoredItem& item = found->front();
  if (item.claimed || ItemId(item.origin, item.value) != id) return false;
  Remove(t, item);
  return true;
}

}  // namespace kvd::recipes
