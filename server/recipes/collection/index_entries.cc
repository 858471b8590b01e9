#include "server/recipes/collection/index_entries.h"

#include <vector>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::served {
namespace {

using collections::Keys;
using collections::NamedIndex;
using collections::Record;

// An empty key means that there is no entry.
struct EntryChange {
  const NamedIndex* index = nullptr;
  std::string removed;
  std::string added;
};

// Deletes a unique entry, unless it names another record.
absl::Status RemoveUnique(Transaction& t, const std::string& entry, const std::string& own_value) {
  // While the record is unchanged, no other record can take its entry, so this needs no condition.
  auto stored = t.Get(entry, Validation::kNone);
  if (stored.ok() && (*stored == nullptr || (*stored)->value() != own_value)) stored = t.Get(entry);
  if (stored.ok() && *stored != nullptr && (*stored)->value() == own_value) t.Delete(entry);
  return stored.status();
}

absl::Status CheckUnique(Transaction& t, const Keys& keys, const EntryChange& change,
                         const Record& record, const std::string& own_value) {
  auto stored = t.Get(change.added);
  if (!stored.ok() || *stored == nullptr || (*stored)->value() == own_value) return stored.status();
  auto owner = ReadEntryOwner(t, keys, *change.index, change.added, (*stored)->value());
  return owner.ok() ? record.UniqueViolation(*change.index, *owner) : owner.status();
}

}  // namespace

absl::Status UpdateEntries(Transaction& t, const Keys& keys, const collections::Indexes& indexes,
                           const Record* before, const Record* after) {
  std::vector<EntryChange> changes;
  std::vector<std::string> unique_entries;
  for (const NamedIndex& index : indexes) {
    if (index.second.state == collections::IndexState::kDropping) continue;
    auto added = after != nullptr ? after->EntryIn(keys, index) : std::string();
    if (!added.ok()) return added.status();
    std::string removed = before != nullptr ? before->EntryIn(keys, index).value_or("") : "";
    if (removed == *added) continue;
    if (index.second.unique && !removed.empty()) unique_entries.push_back(removed);
    if (index.second.unique && !added->empty()) unique_entries.push_back(*added);
    changes.push_back({&index, std::move(removed), *std::move(added)});
  }
  if (changes.empty()) return absl::OkStatus();
  absl::Status status = t.MultiGet(unique_entries, Validation::kNone).status();
  const std::string own_value = collections::EntryValue((after != nullptr ? after : before)->id());
  for (const EntryChange& change : changes) {
    const bool unique = change.index->second.unique;
    if (!change.removed.empty() && unique)
      status.Update(RemoveUnique(t, change.removed, own_value));
    if (!change.removed.empty() && !unique) t.Delete(change.removed);
    if (change.added.empty()) continue;
    if (unique && status.ok()) status = CheckUnique(t, keys, change, *after, own_value);
    t.Put(change.added, own_value);
  }
  return status;
}

absl::Status DeleteEntries(Transaction& t, const Keys& keys, const collections::Indexes& indexes,
                           const std::vector<Record>& records) {
  std::vector<std::string> unique_entries;
  for (const NamedIndex& index : indexes) {
    if (!index.second.unique) continue;
    for (const Record& record : records) {
      if (auto entry = record.EntryIn(keys, index); entry.ok())
        unique_entries.push_back(*std::move(entry));
    }
  }
  // UpdateEntries then needs no request.
  absl::Status status = t.MultiGet(unique_entries, Validation::kNone).status();
  for (const Record& record : records) {
    if (status.ok()) status = UpdateEntries(t, keys, indexes, &record, nullptr);
  }
  return status;
}

bool ProducesEntry(const Keys& keys, const NamedIndex& index, const std::string& id,
                   Transaction::Value record, const std::string& entry) {
  return record != nullptr &&
         Record(id, record->value()).EntryIn(keys, index).value_or("") == entry;
}

absl::StatusOr<std::string> ReadEntryOwner(Transaction& t, const Keys& keys,
                                           const NamedIndex& index, const std::string& entry,
                                           const std::string& value) {
  const std::string id = collections::IdInEntry(value);
  auto record = t.Get(keys.Record(id));
  if (!record.ok()) return record.status();
  return ProducesEntry(keys, index, id, *record, entry) ? id : "";
}

absl::Status CheckNoEntries(Transaction& t, const Keys& keys) {
  const KeyRange entries = keys.entries();
  auto found = t.Scan({entries.start, entries.end, 1});
  if (!found.ok() || (*found)->rows.empty()) return found.status();
  return absl::FailedPreconditionError(absl::StrCat(
      "cannot create ", keys.Describe(), ": the key ", Printable((*found)->rows.front().key()),
      " occupies the prefix of its indexes; choose another name, or delete the keys of ",
      Printable(entries.start)));
}

}  // namespace kvd::served
