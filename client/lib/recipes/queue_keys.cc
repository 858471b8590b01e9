#include "client/lib/recipes/queue_keys.h"

#include <cstdlib>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"

namespace kvd::recipes {
namespace {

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

absl::Status QueueKeys::Add(Transaction& t, std::string_view value, uint64_t attempts,
                            std::chrono::milliseconds delay) const {
  if (delay.count() > 0) {
    auto millis = static_cast<uint64_t>(delay.count());
    if (millis > kTtlMillisMax) return LimitError("delay", kTtlMillisMax, millis, "ms");
    return PutAtFreeNumber(t, delayed(), WallMicros() + millis * 1'000,
                           absl::StrCat(attempts, ":", ToAbsl(value)))
        .status();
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
  if (attempts != 0) t.Put(Attempts(*number), std::to_string(attempts));
  return absl::OkStatus();
}

void QueueKeys::Remove(Transaction& t, uint64_t number) const {
  for (const std::string& key : {Item(number), Claim(number), Attempts(number)}) t.Delete(key);
}

absl::Status QueueKeys::Requeue(Transaction& t, const Entry& item, uint64_t attempts,
                                const QueueOptions& options) const {
  Remove(t, item.number);
  if (options.max_attempts != 0 && attempts >= options.max_attempts)
    return QueueKeys(client_, options.dead_letter).Add(t, item.value.bytes, 0, {});
  return Add(t, item.value.bytes, attempts, options.retry_delay);
}

absl::Status QueueKeys::Promote(Transaction& t, const std::string& key) const {
  auto stored = t.Get(key);
  if (!stored.ok() || !stored->has_value()) return stored.status();
  const std::string& text = **stored;
  t.Delete(key);
  return Add(t, std::string_view(text).substr(text.find(':') + 1),
             std::strtoull(text.c_str(), nullptr, 10), {});
}

}  // namespace kvd::recipes
