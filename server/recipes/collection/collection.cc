#include "server/recipes/collection/collection.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/cluster_identity.h"

namespace kvd::served {

Collection::Collection(Runner* runner, const std::string& name)
    : keys_(name), name_status_(keys_.CheckName()), builder_(runner, &keys_) {}

absl::StatusOr<Collection::Definition> Collection::ReadDefinition(Transaction& t) {
  auto stored = t.Get(keys_.definition());
  if (!stored.ok()) return stored.status();
  if (*stored == nullptr) return Definition();
  if ((*stored)->value() != last_text_) {
    auto indexes = DecodeDefinition(keys_, (*stored)->value());
    if (!indexes.ok()) return indexes.status();
    last_definition_ = std::make_shared<collections::Indexes>(*std::move(indexes));
    last_text_ = (*stored)->value();
  }
  for (const auto& [name, index] : *last_definition_) {
    if (index.state != collections::IndexState::kReady) builder_.Resume();
  }
  return last_definition_;
}

absl::StatusOr<Collection::Definition> Collection::ReadExistingDefinition(Transaction& t) {
  auto definition = ReadDefinition(t);
  if (!definition.ok() || *definition != nullptr) return definition;
  return absl::NotFoundError(absl::StrCat(keys_.Describe(), " does not exist: there is no key ",
                                          Printable(keys_.definition())));
}

absl::StatusOr<bool> Collection::Prefetch(Transaction& t, std::vector<std::string> others) const {
  others.push_back(keys_.definition());
  others.push_back(keys_.repair_mark());
  auto values = t.MultiGet(others, Validation::kNone);
  if (!values.ok()) return values.status();
  return values->back() != nullptr;
}

bool MarksBypasses(const Context& context) {
  return context.cluster_version >= kServedRecipesClusterVersion;
}

size_t StepKeysMax(const Context& context) {
  // With entries of the largest size, this many keys still fit one request twice.
  constexpr size_t kLargeStepKeys = 2'000;
  constexpr size_t kOtherConditions = 4;
  return context.cluster_version >= kLargeBatchClusterVersion
             ? kLargeStepKeys
             : kSmallBatchConditionsMax - kOtherConditions;
}

size_t StepRecords(const Context& context, const Transaction& t, size_t indexes) {
  constexpr size_t kStepRecordsMax = 256;
  // For each index, a step may validate an entry and the record that owns it.
  const size_t records = std::min(StepKeysMax(context) / (1 + 2 * indexes), kStepRecordsMax);
  return std::max<size_t>(records >> 2 * std::min(t.failed_tries(), 4), 1);
}

}  // namespace kvd::served
