#include "server/recipes/lock/counter.h"

#include <algorithm>

#include "proto/types/cluster_identity.h"
#include "proto/types/recipe_keys.h"
#include "proto/types/timestamp.h"

namespace kvd::served {

uint64_t NumberAt(uint64_t timestamp) {
  const uint64_t millis = MillisOf(Timestamp(timestamp));
  return millis * 1'000 + std::min<uint64_t>(timestamp - TimestampFromMillis(millis).value(), 999);
}

const std::string* RestartedCounter(const v1::BatchRequest& batch) {
  if (batch.operations_size() != 2 || batch.conditions_size() != 1) return nullptr;
  const v1::BatchOperation& counter = batch.operations(0);
  const v1::BatchOperation& place = batch.operations(1);
  if (place.put().lease_id() == 0 || counter.put().value() != "1") return nullptr;
  const auto name = recipes::NameOfPlace(place.key(), place.put().value());
  const bool restarts = name && place.put().value()[0] != recipes::kParty &&
                        counter.key() == recipes::CounterOf(*name) &&
                        place.key().ends_with(recipes::NumberedKey("/", 1)) &&
                        batch.conditions(0).key() == counter.key() && batch.conditions(0).absent();
  return restarts ? &counter.key() : nullptr;
}

absl::Status SeedCounter(const Context& context, Transaction& t, const std::string& counter) {
  auto stored = t.Get(counter);
  if (!stored.ok() || *stored != nullptr) return stored.status();
  PutCounter(context, t, counter, NumberAt(t.ReadTimestamp(counter)));
  return absl::OkStatus();
}

void PreventRestart(v1::BatchRequest* batch) {
  batch->mutable_conditions(0)->set_version_equals(1);
}

void PutCounter(const Context& context, Transaction& t, const std::string& counter,
                uint64_t number) {
  // By then the cluster's time exceeds the number.
  constexpr uint64_t kTtlMillis = 10 * 60'000;
  v1::BatchOperation::Put* put = t.Put(counter, std::to_string(number));
  if (context.cluster_version >= kServedRecipesClusterVersion) put->set_ttl_ms(kTtlMillis);
}

}  // namespace kvd::served
