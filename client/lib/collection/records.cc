#include "client/lib/collection/records.h"

#include "absl/strings/str_cat.h"
#include "client/lib/collection/definition.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::collection {
namespace {

// An empty key means that there is no entry.
struct EntryChange {
  const NamedIndex* index = nullptr;
  std::string removed;
  std::string added;
};

absl::StatusOr<std::vector<EntryChange>> ChangedEntries(const Keys& keys, const IndexMap& indexes,
                                                        const std::optional<ParsedRecord>& before,
                                                        const std::optional<ParsedRecord>& after) {
  std::vector<EntryChange> changes;
  for (const NamedIndex& index : indexes) {
    if (index.second.state == IndexInfo::State::kDropping) continue;
    auto added = after ? after->EntryIn(keys, index) : std::string();
    if (!added.ok()) return added.status();
    std::string removed = before ? before->EntryIn(keys, index).value_or("") : "";
    if (removed != *added) changes.push_back({&index, std::move(removed), *std::move(added)});
  }
  return changes;
}

// The entries of unique indexes among `changes` that name another record, with their values.
absl::StatusOr<std::map<std::string, std::string>> ReadForeignEntries(
    Transaction& t, const std::vector<EntryChange>& changes, std::string_view id) {
  std::vector<std::string> entries;
  for (const EntryChange& change : changes) {
    if (change.index->second.options.unique)
      entries.insert(entries.end(), {change.removed, change.added});
  }
  std::erase(entries, "");
  auto values = t.MultiGet(entries);
  if (!values.ok()) return values.status();
  std::map<std::string, std::string> foreign;
  for (size_t i = 0; i < entries.size(); ++i) {
    const std::optional<std::string>& value = (*values)[i];
    if (value && *value != EntryValue(id)) foreign[entries[i]] = *value;
  }
  return foreign;
}

}  // namespace

absl::Status CheckNoEntries(Transaction& t, const Keys& keys) {
  auto rows = t.Scan(keys.entries().start, keys.entries().end, 1);
  if (!rows.ok() || rows->empty()) return rows.status();
  return absl::FailedPreconditionError(absl::StrCat(
      "cannot create ", keys.Describe(), ": the key ", Printable(rows->front().first),
      " occupies the prefix of its indexes; choose another name, or delete the keys of ",
      Printable(keys.entries().start)));
}

absl::StatusOr<bool> WriteRecord(Transaction& t, const Keys& keys, std::string_view id,
                                 std::optional<std::string_view> json) {
  std::optional<ParsedRecord> before, after;
  absl::Status valid = keys.CheckName();
  valid.Update(json ? after.emplace(id, *json).status() : CheckId(id));
  if (!valid.ok()) return valid;
  // One request reads both keys; the transaction keeps their values.
  auto stored = t.MultiGet({keys.Record(id), keys.definition()});
  if (!stored.ok()) return stored.status();
  auto definition = ReadDefinition(t, keys);
  if (!definition.ok()) return definition.status();
  if (json && !definition->stored) valid = CheckNoEntries(t, keys);
  if (!valid.ok()) return valid;
  if (stored->front()) before.emplace(id, *stored->front());
  auto changes = ChangedEntries(keys, definition->indexes, before, after);
  if (!changes.ok()) return changes.status();
  auto foreign = ReadForeignEntries(t, *changes, id);
  if (!foreign.ok()) return foreign.status();
  for (const EntryChange& change : *changes) {
    auto taken = foreign->find(change.added);
    if (taken == foreign->end()) continue;
    auto owner = ResolveEntries(t, keys, definition->indexes, Transaction::Rows(1, *taken));
    if (!owner.ok()) return owner.status();
    if (owner->front()) return after->UniqueViolation(*change.index, taken->second);
    return absl::AlreadyExistsError(
        absl::StrCat("record ", Printable(id), " collides with a stale entry of the unique index ",
                     Printable(change.index->first), ": run kvctl collection repair"));
  }

  for (const EntryChange& change : *changes) {
    if (!change.removed.empty() && !foreign->contains(change.removed)) t.Delete(change.removed);
    if (!change.added.empty()) t.Put(change.added, EntryValue(id));
  }
  if (json) {
    t.Put(keys.Record(id), *json);
    if (!definition->stored) WriteDefinition(t, keys, {});
  } else if (before) {
    t.Delete(keys.Record(id));
  }
  return before.has_value();
}

const NamedIndex* IndexOfEntry(const Keys& keys, const IndexMap& indexes,
                               const std::string& entry) {
  for (const NamedIndex& index : indexes) {
    if (keys.EntriesOf(index.first).Contains(entry)) return &index;
  }
  return nullptr;
}

absl::StatusOr<EntryRecords> ResolveEntries(Transaction& t, const Keys& keys,
                                            const IndexMap& indexes,
                                            const Transaction::Rows& entries) {
  EntryRecords records(entries.size());
  for (size_t first = 0; first < entries.size(); first += kRecordsPerRead) {
    std::vector<std::string> record_keys;
    // No valid record has the empty ID, so a malformed entry is stale.
    for (size_t i = first; i < std::min(first + kRecordsPerRead, entries.size()); ++i)
      record_keys.push_back(keys.Record(IdInEntry(entries[i].second).value_or("")));
    auto values = t.MultiGet(record_keys);
    if (!values.ok()) return values.status();
    for (size_t i = 0; i < record_keys.size(); ++i) {
      const std::string& entry = entries[first + i].first;
      const NamedIndex* index = IndexOfEntry(keys, indexes, entry);
      std::optional<std::string>& json = (*values)[i];
      if (index == nullptr || !json) continue;
      ParsedRecord record(keys.SuffixOf(record_keys[i]), *json);
      if (record.EntryIn(keys, *index).value_or("") == entry)
        records[first + i] = {record.id(), *std::move(json)};
    }
  }
  return records;
}

}  // namespace kvd::collection
