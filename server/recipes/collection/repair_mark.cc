#include "server/recipes/collection/repair_mark.h"

#include <algorithm>

#include "proto/collection/definition.h"
#include "proto/types/error.h"

namespace kvd::served {
namespace {

// A builder lists the records again only if the definition changes or its cursor moves back.
bool ContinuesBuild(const collections::Keys& keys, Transaction::Value definition,
                    uint64_t reverted_at) {
  if (definition == nullptr || definition->version() >= reverted_at) return false;
  const auto indexes = DecodeDefinition(keys, definition->value());
  return indexes.ok() && std::ranges::any_of(*indexes, [](const collections::NamedIndex& index) {
           return index.second.state == collections::IndexState::kBuilding;
         });
}

}  // namespace

bool HasLiveIndex(const collections::Keys& keys, std::string_view definition) {
  const auto indexes = DecodeDefinition(keys, definition);
  return indexes.ok() && std::ranges::any_of(*indexes, [](const collections::NamedIndex& index) {
           return index.second.state != collections::IndexState::kDropping;
         });
}

absl::StatusOr<std::vector<bool>> ReadIndexed(Transaction& t,
                                              const std::vector<collections::Keys>& candidates) {
  std::vector<std::string> definition_keys;
  definition_keys.reserve(candidates.size());
  for (const collections::Keys& keys : candidates) definition_keys.push_back(keys.definition());
  auto definitions = t.MultiGet(definition_keys, Validation::kNone);
  if (!definitions.ok()) return definitions.status();
  std::vector<bool> indexed;
  for (Transaction::Value definition : *definitions) {
    indexed.push_back(definition != nullptr &&
                      HasLiveIndex(candidates[indexed.size()], definition->value()));
  }
  return indexed;
}

absl::Status MarkIndexed(Transaction& t, const std::vector<collections::Keys>& candidates) {
  auto indexed = ReadIndexed(t, candidates);
  for (size_t i = 0; indexed.ok() && i < candidates.size(); ++i) {
    if (!(*indexed)[i]) continue;
    // With this condition, the mark does not outlive a collection that is being deleted.
    if (auto validated = t.Get(candidates[i].definition()); !validated.ok())
      return validated.status();
    t.Put(candidates[i].repair_mark(), kRepairMarkValue);
  }
  return indexed.status();
}

absl::Status KeepMarked(Transaction& t, uint64_t timestamp,
                        std::vector<collections::Keys>* candidates) {
  if (absl::Status fixed = t.ReadAt(timestamp); !fixed.ok()) return fixed;
  std::vector<std::string> keys;
  for (const collections::Keys& candidate : *candidates)
    keys.insert(keys.end(), {candidate.repair_mark(), candidate.definition()});
  if (auto read = t.MultiGet(keys); !read.ok()) return read.status();
  std::erase_if(*candidates, [&](const collections::Keys& candidate) {
    return *t.Get(candidate.repair_mark()) == nullptr &&
           !ContinuesBuild(candidate, *t.Get(candidate.definition()), timestamp);
  });
  return absl::OkStatus();
}

bool IsOutOfSpace(const absl::Status& error) {
  return ReasonOf(error) == ErrorReason::kQuotaExceeded ||
         ReasonOf(error) == ErrorReason::kDiskFull;
}

}  // namespace kvd::served
