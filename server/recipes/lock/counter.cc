#include "server/recipes/lock/counter.h"

#include <algorithm>

#include "absl/strings/numbers.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/recipe_keys.h"
#include "proto/types/timestamp.h"

namespace kvd::served {
namespace {

// By then the cluster's time exceeds the number.
constexpr uint64_t kCounterTtlMillis = 600'000;

}  // namespace

uint64_t NumberAt(uint64_t timestamp) {
  const uint64_t millis = MillisOf(Timestamp(timestamp));
  return millis * 1'000 + std::min<uint64_t>(timestamp - TimestampFromMillis(millis).value(), 999);
}

const std::string* RestartedCounter(const v1::BatchRequest& batch, uint64_t now_ms) {
  if (batch.operations_size() != 2 || batch.conditions_size() != 1) return nullptr;
  const v1::BatchOperation& counter = batch.operations(0);
  const v1::BatchOperation& place = batch.operations(1);
  uint64_t number = 0;
  if (place.put().lease_id() == 0 || !absl::SimpleAtoi(counter.put().value(), &number) ||
      number / 1'000 + kCounterTtlMillis / 2 > now_ms)
    return nullptr;
  const auto name = recipes::NameOfPlace(place.key(), place.put().value());
  const bool restarts = name && place.put().value()[0] != recipes::kParty &&
                        counter.key() == recipes::CounterOf(*name) &&
                        place.key().ends_with(recipes::NumberedKey("/", number)) &&
                        batch.conditions(0).key() == counter.key();
  return restarts ? &counter.key() : nullptr;
}

absl::StatusOr<bool> SeedCounter(const Context& context, Transaction& t,
                                 const v1::BatchRequest& batch) {
  const std::string& counter = batch.operations(0).key();
  auto stored = t.Get(counter);
  if (!stored.ok()) return stored.status();
  const uint64_t now = t.ReadTimestamp(counter);
  if (RestartedCounter(batch, MillisOf(Timestamp(now))) == nullptr) return false;
  uint64_t last = 0;
  if (*stored == nullptr || (absl::SimpleAtoi((*stored)->value(), &last) && last < NumberAt(now)))
    PutCounter(context, t, counter, NumberAt(now));
  return true;
}

void PreventRestart(v1::BatchRequest* batch) {
  batch->mutable_conditions(0)->set_version_equals(1);
}

void PutCounter(const Context& context, Transaction& t, const std::string& counter,
                uint64_t number) {
  v1::BatchOperation::Put* put = t.Put(counter, std::to_string(number));
  if (context.cluster_version >= kServedRecipesClusterVersion) put->set_ttl_ms(kCounterTtlMillis);
}

}  // namespace kvd::served
