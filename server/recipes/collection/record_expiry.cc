#include "server/recipes/collection/record_expiry.h"

#include <map>
#include <set>

#include "server/recipes/collection/collection.h"
#include "server/recipes/collection/index_entries.h"

namespace kvd::served {
namespace {

struct DueInCollection {
  collections::Indexes indexes;
  std::vector<collections::Record> records;
};

}  // namespace

absl::Status DeleteDueRecords(const Context& context, Transaction& t,
                              const std::vector<shard::DueRecord>& records) {
  // A record has changed since it was listed. Reading it could wait for this very deletion, so the
  // group lists the records again instead.
  if (t.failed_tries() > 0) return absl::OkStatus();
  std::vector<std::string> definition_keys;
  for (const shard::DueRecord& due : records)
    definition_keys.push_back(collections::Keys(collections::PrefixOfKey(due.key)).definition());
  auto definitions = t.MultiGet(definition_keys);
  if (!definitions.ok()) return definitions.status();
  std::map<std::string_view, DueInCollection> by_prefix;
  std::set<std::string_view> seen;
  for (size_t i = 0, step_keys = 0; i < records.size() && step_keys < StepKeysMax(context); ++i) {
    const auto& [key, value, version] = records[i];
    if (!seen.insert(key).second) continue;
    const collections::Keys keys(collections::PrefixOfKey(key));
    auto [collection, added] = by_prefix.try_emplace(collections::PrefixOfKey(key));
    DueInCollection& due = collection->second;
    if (const Transaction::Value definition = (*definitions)[i]; added && definition != nullptr)
      due.indexes = DecodeDefinition(keys, definition->value()).value_or(collections::Indexes());
    if (!due.indexes.empty()) due.records.emplace_back(keys.SuffixOf(key), value);
    t.Require(key, version.value());
    t.Delete(key);
    step_keys += 2 + 2 * due.indexes.size();
  }
  absl::Status status;
  for (const auto& [prefix, due] : by_prefix)
    status.Update(DeleteEntries(t, collections::Keys(prefix), due.indexes, due.records));
  return status;
}

}  // namespace kvd::served
