#include "client/tools/history/revived_items.h"

#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "client/tools/history/undo_rule.h"
#include "proto/types/recipe_keys.h"

namespace kvd::history {
namespace {

constexpr size_t kUnconfirmedNamesMax = 128;

struct QueueKey {
  std::string name;
  std::string_view position;

  std::string ItemAt(std::string_view at) const { return (name + '/').append(at); }
};

// Splits a key of the form NAME, `separator`, POSITION.
std::optional<QueueKey> ParseQueueKey(std::string_view key, std::string_view separator) {
  if (key.size() <= recipes::kNumberDigits) return std::nullopt;
  std::string_view stem = key.substr(0, key.size() - recipes::kNumberDigits);
  if (!recipes::NumberIn(stem, key)) return std::nullopt;
  if (stem.ends_with('@')) stem.remove_suffix(1);
  if (!stem.ends_with(separator)) return std::nullopt;
  return QueueKey{std::string(stem.substr(0, stem.size() - separator.size())),
                  key.substr(stem.size())};
}

}  // namespace

// The keys of a move sort before the items.
absl::Status RevivedItems::Note(const ChangedKey& changed, uint64_t now) {
  const auto& [key, before, after, superseded] = changed;
  if (auto origin = ParseQueueKey(key, "!="); origin && before)
    origins_[origin->ItemAt(origin->position)] = origin->ItemAt(before->value);
  if (auto move = ParseQueueKey(key, "!>"); move && after && !superseded)
    moved_.insert(move->ItemAt(move->position));
  const std::optional<QueueKey> item = ParseQueueKey(key, "/");
  if (!item || UndoActionFor(changed, now) != UndoAction::kPut ||
      (after && after->value == before->value))
    return absl::OkStatus();
  const std::string position(key);
  auto origin = origins_.find(position);
  if (moved_.contains(origin != origins_.end() ? origin->second : position))
    return absl::OkStatus();
  // Released clients write neither a counter nor a mark for a delayed item.
  ++(item->position.starts_with('@') ? count_ : unconfirmed_[item->name]);
  return unconfirmed_.size() < kUnconfirmedNamesMax ? absl::OkStatus() : Confirm();
}

absl::Status RevivedItems::Confirm() {
  // The user may lack the permission to read the keys outside of the range.
  for (const KeyRange& readable : {KeyRange(), range_}) {
    std::vector<std::string> keys;
    std::vector<uint64_t*> items;  // for each key
    for (auto& [name, count] : unconfirmed_) {
      for (const std::string& key : {recipes::CounterOf(name), recipes::QueueMarkOf(name)}) {
        if (!readable.Contains(key)) continue;
        keys.push_back(key);
        items.push_back(&count);
      }
    }
    if (keys.empty()) break;
    auto found = client_->MultiGet(keys, {.consistency = Consistency::kSnapshot, .timestamp = to_});
    if (absl::IsPermissionDenied(found.status())) continue;
    if (!found.ok()) return found.status();
    for (size_t i = 0; i < keys.size(); ++i) {
      if ((*found)[i]) count_ += std::exchange(*items[i], 0);
    }
    break;
  }
  unconfirmed_.clear();
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> RevivedItems::Count() {
  absl::Status confirmed = Confirm();
  if (!confirmed.ok()) return confirmed;
  return count_;
}

}  // namespace kvd::history
