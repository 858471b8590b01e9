#include "server/recipes/collection/record_expiry.h"

#include <set>

#include "server/recipes/collection/collection.h"
#include "server/recipes/collection/index_entries.h"

namespace kvd::served {

absl::Status DeleteDueRecords(const Context& context, Transaction& t,
                              const std::vector<shard::DueRecord>& records) {
  // A record has changed since it was listed. Reading it could wait for this very deletion, so the
  // group lists the records again instead.
  if (t.failed_tries() > 0) return absl::OkStatus();
  const collections::Keys keys(collections::PrefixOfKey(records.at(0).key));
  auto definition = t.Get(keys.definition());
  if (!definition.ok()) return definition.status();
  collections::Indexes indexes;
  if (*definition != nullptr)
    indexes = DecodeDefinition(keys, (*definition)->value()).value_or(indexes);
  const size_t records_max = StepRecords(context, t, indexes.size());
  std::vector<collections::Record> deleted;
  std::set<std::string_view> seen;
  for (const auto& [key, value, version] : records) {
    if (seen.size() == records_max || !seen.insert(key).second) continue;
    if (!indexes.empty()) deleted.emplace_back(keys.SuffixOf(key), value);
    t.Require(key, version.value());
    t.Delete(key);
  }
  return DeleteEntries(t, keys, indexes, deleted);
}

}  // namespace kvd::served
