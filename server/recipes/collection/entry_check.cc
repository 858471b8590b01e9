#include "server/recipes/collection/entry_check.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "proto/collection/record.h"

namespace kvd::served {
namespace {

class EntryCheck {
 public:
  EntryCheck(const collections::Keys& keys, collections::Indexes indexes,
             const v1::BatchRequest& batch)
      : keys_(keys), indexes_(std::move(indexes)) {
    for (const v1::BatchOperation& operation : batch.operations())
      operations_[operation.key()] = &operation;
    for (const v1::Condition& condition : batch.conditions()) {
      validated_keys_.insert(condition.key());
      if (condition.has_unchanged())
        validated_ranges_.push_back({condition.key(), condition.unchanged().end()});
    }
  }

  absl::StatusOr<bool> Run(Transaction& t) const {
    const KeyRange all = keys_.records();
    std::vector<std::string> records;
    for (const auto& [key, operation] : operations_) {
      if (!all.Contains(key) || operation->has_change_ttl()) continue;
      const bool plain =
          operation->has_delete_() || (operation->has_put() && operation->put().lease_id() == 0);
      // Without a condition, the old record can still change.
      if (!plain || !IsValidated(key)) return false;
      records.emplace_back(key);
    }
    auto stored = t.MultiGetSome(records, 1, Validation::kNone);
    if (!stored.ok()) return stored.status();
    for (size_t i = 0; i < stored->size(); ++i) {
      absl::StatusOr<bool> right = HasEntries(t, *operations_.at(records[i]), (*stored)[i]);
      if (!right.value_or(false)) return right;
    }
    return true;
  }

 private:
  bool IsValidated(std::string_view key) const {
    return validated_keys_.contains(key) ||
           std::ranges::any_of(validated_ranges_,
                               [key](const KeyRange& range) { return range.Contains(key); });
  }

  absl::StatusOr<bool> HasEntries(Transaction& t, const v1::BatchOperation& write,
                                  Transaction::Value stored) const {
    const std::string_view id = keys_.SuffixOf(write.key());
    const std::string own = collections::EntryValue(id);
    std::optional<collections::Record> before, after;
    if (stored != nullptr) before.emplace(id, stored->value());
    if (write.has_put()) after.emplace(id, write.put().value());
    for (const collections::NamedIndex& index : indexes_) {
      const auto added = after ? after->EntryIn(keys_, index) : std::string();
      if (!added.ok()) return false;
      const std::string removed = before ? before->EntryIn(keys_, index).value_or("") : "";
      if (removed == *added) continue;
      const auto put = operations_.find(*added);
      if (after && (put == operations_.end() || put->second->put().value() != own)) return false;
      if (removed.empty() || operations_.contains(removed)) continue;
      auto entry = t.Get(removed, Validation::kNone);
      if (!entry.ok()) return entry.status();
      if (*entry != nullptr && (*entry)->value() == own) return false;
    }
    return true;
  }

  const collections::Keys& keys_;
  const collections::Indexes indexes_;
  std::map<std::string_view, const v1::BatchOperation*> operations_;
  std::set<std::string_view> validated_keys_;
  std::vector<KeyRange> validated_ranges_;
};

}  // namespace

absl::StatusOr<bool> MaintainsEntries(Transaction& t, const collections::Keys& keys,
                                      const v1::BatchRequest& batch) {
  auto definition = t.Get(keys.definition(), Validation::kNone);
  if (!definition.ok()) return definition.status();
  if (*definition == nullptr) return true;
  auto indexes = DecodeDefinition(keys, (*definition)->value()).value_or(collections::Indexes());
  std::erase_if(indexes, [](const collections::NamedIndex& index) {
    return index.second.state == collections::IndexState::kDropping;
  });
  if (indexes.empty()) return true;
  auto writes_record = [all = keys.records()](const v1::BatchOperation& operation) {
    return all.Contains(operation.key());
  };
  if (std::ranges::any_of(batch.otherwise(), writes_record)) return false;
  return EntryCheck(keys, std::move(indexes), batch).Run(t);
}

}  // namespace kvd::served
