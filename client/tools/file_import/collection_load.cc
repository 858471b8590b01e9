#include "client/tools/file_import/collection_load.h"

#include <algorithm>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/tools/tables/descriptors.h"
#include "proto/collection/record.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/error.h"

namespace kvd::files {
namespace {

using collections::IndexState;
using collections::NamedIndex;

constexpr size_t kLoadSortBytes = size_t{64} << 20;
// Of the keys whose stored values are read together.
constexpr size_t kLoadBatchKeys = 1'024;
constexpr size_t kLoadBatchBytes = size_t{4} << 20;
constexpr size_t kUseSuffixBytes = 17;

// A record that has a key after the load, or that gives up a unique entry.
struct KeyUse {
  std::string place;  // empty: the record gives the key up
  std::string data;   // for a record's key its JSON, and for an entry the record's ID
};

struct UsedKey {
  std::string key;
  std::vector<KeyUse> uses;  // in the order in which they were added
};

// The rising `sequence` makes the sorter's keys distinct. Where one key extends another, as tuples
// do, the next byte is 0xff, so the uses of a key stay adjacent.
absl::Status AddUse(client::RowSorter* sorter, const std::string& key, uint64_t sequence,
                    const std::string& place, std::string_view data) {
  return sorter->Add(
      {absl::StrCat(key, "/", absl::Hex(sequence, absl::kZeroPad16)), (place + '\0').append(data)});
}

// Visits the keys in order, in batches. A key has at most two uses with a place: further ones would
// only repeat an error.
absl::Status ForEachBatch(client::RowSorter* sorter,
                          const std::function<absl::Status(const std::vector<UsedKey>&)>& visit) {
  if (absl::Status sorted = sorter->Finish(); !sorted.ok()) return sorted;
  std::vector<UsedKey> batch;
  size_t bytes = 0, placed = 0;
  absl::Status status = sorter->ForEachRow([&](const BlockRow& row) {
    const std::string_view key = row.key.substr(0, row.key.size() - kUseSuffixBytes);
    if (batch.empty() || batch.back().key != key) {
      if (batch.size() == kLoadBatchKeys || bytes >= kLoadBatchBytes) {
        if (absl::Status visited = visit(std::exchange(batch, {})); !visited.ok()) return visited;
        bytes = 0;
      }
      batch.push_back({std::string(key)});
      placed = 0;
    }
    const size_t end = row.value.find('\0');
    if (end > 0 && ++placed > 2) return absl::OkStatus();
    batch.back().uses.push_back(
        {std::string(row.value.substr(0, end)), std::string(row.value.substr(end + 1))});
    bytes += row.value.size();
    return absl::OkStatus();
  });
  return status.ok() && !batch.empty() ? visit(batch) : status;
}

// Adds the record's place and the values of the index's fields to an error.
absl::Status WithIndexedValues(const absl::Status& error, const std::string& place,
                               const collections::Record& record, const NamedIndex& index) {
  std::string values;
  for (const std::string& field : index.second.fields) {
    const collections::JsonValue* value = collections::FindField(&record.root(), field);
    absl::StrAppend(&values, values.empty() ? "" : ", ", field, " = ",
                    value == nullptr ? "null" : CutUtf8(std::string(value->text), 100));
  }
  return WithMessage(error, place, ": ", error.message(), " (", values, ")");
}

}  // namespace

// Computes the rows of one exclusive change from the collection's state when it was opened.
class CollectionLoad::Attempt {
 public:
  Attempt(CollectionLoad* load, Client* client, BulkWriter* writer)
      : load_(*load), keys_(load->keys_), client_(client), writer_(writer) {}

  absl::Status AddRows() {
    absl::Status status = AddDefinition();
    if (status.ok())
      status = ForEachBatch(&load_.records_, std::bind_front(&Attempt::AddRecords, this));
    if (status.ok()) status = ForEachBatch(&unique_, std::bind_front(&Attempt::AddUniques, this));
    return status;
  }

 private:
  using Values = std::vector<std::optional<Value>>;

  ReadOptions snapshot() const {
    return {.consistency = Consistency::kSnapshot, .timestamp = writer_->opened()};
  }

  absl::StatusOr<Values> Read(std::span<const std::string> keys) const {
    auto values = client_->MultiGet({keys.begin(), keys.end()}, snapshot());
    if (keys.size() == 1 || ReasonOf(values.status()) != ErrorReason::kLimitExceeded) return values;
    values = Read(keys.first(keys.size() / 2));
    auto rest = values.ok() ? Read(keys.subspan(keys.size() / 2)) : values;
    if (!rest.ok()) return rest;
    std::ranges::move(*rest, std::back_inserter(*values));
    return values;
  }

  // The values that would stay without a row of the change.
  absl::StatusOr<Values> ReadKept(const std::vector<std::string>& keys) const {
    return load_.replace_ ? Values(keys.size()) : Read(keys);
  }

  // The new version of the definition makes every operation in progress start again.
  absl::Status AddDefinition() {
    auto stored = Read(std::vector{keys_.definition(), keys_.repair_mark()});
    if (!stored.ok()) return stored.status();
    const std::optional<Value>& definition = stored->front();
    const std::string text = definition ? definition->bytes : collections::EncodeDefinition({});
    auto indexes = DecodeDefinition(keys_, text);
    if (!indexes.ok()) return indexes.status();
    indexes_ = *std::move(indexes);
    std::erase_if(indexes_,
                  [](const NamedIndex& one) { return one.second.state == IndexState::kDropping; });
    absl::Status status = definition ? CheckUniqueIndexes(stored->back().has_value()) : CheckNew();
    return status.ok() ? writer_->Put(keys_.definition(), text) : status;
  }

  absl::Status CheckNew() const {
    auto occupied = tables::HasKeys(client_, keys_.entries());
    if (!occupied.ok() || !*occupied) return occupied.status();
    return absl::FailedPreconditionError(absl::StrCat(
        "cannot create ", keys_.Describe(), ": choose another name, or delete the keys of ",
        Printable(keys_.entries().start), ", the prefix of its indexes"));
  }

  // An index that may lack entries would hide a violation against a record that stays.
  absl::Status CheckUniqueIndexes(bool marked) const {
    for (const auto& [name, index] : indexes_) {
      if (load_.replace_ || !index.unique || (!marked && index.state == IndexState::kReady))
        continue;
      return absl::FailedPreconditionError(
          absl::StrCat("the unique ", keys_.Describe(name),
                       marked ? " may lack entries: run kvctl collection repair first"
                              : " is being built: load the records when it is ready"));
    }
    return absl::OkStatus();
  }

  absl::Status AddRecords(const std::vector<UsedKey>& batch) {
    std::vector<std::string> record_keys;
    record_keys.reserve(batch.size());
    for (const UsedKey& used : batch)
      record_keys.push_back(keys_.Record(collections::IdInEntry(used.key)));
    auto stored = indexes_.empty() ? Values(batch.size()) : ReadKept(record_keys);
    absl::Status status = stored.status();
    for (size_t i = 0; status.ok() && i < batch.size(); ++i)
      status = AddRecord(record_keys[i], batch[i].uses, (*stored)[i]);
    return status;
  }

  // Equal entries are written again, because the old record may expire before the commit.
  absl::Status AddRecord(const std::string& key, const std::vector<KeyUse>& uses,
                         const std::optional<Value>& stored) {
    const std::string id(keys_.SuffixOf(key));
    const auto& [place, json] = uses.front();
    if (uses.size() > 1) {
      return absl::InvalidArgumentError(
          absl::StrCat(uses[1].place, ": the field ", Printable(load_.id_field_), " is ",
                       Printable(id), ", as in ", place, ", but IDs must be unique"));
    }
    const collections::Record after(id, json);
    if (!after.status().ok()) return WithPrefix(after.status(), place, ": ");
    std::optional<collections::Record> before;
    if (stored) before.emplace(id, stored->bytes);
    absl::Status status = writer_->Put(key, json);
    for (const NamedIndex& index : indexes_) {
      const auto added = after.EntryIn(keys_, index);
      if (!added.ok()) return WithIndexedValues(added.status(), place, after, index);
      const std::string removed = before ? before->EntryIn(keys_, index).value_or(*added) : *added;
      if (index.second.unique) {
        if (removed != *added) status.Update(AddUse(&unique_, removed, ++sequence_, "", id));
        status.Update(AddUse(&unique_, *added, ++sequence_, place, id));
      } else {
        if (removed != *added) status.Update(writer_->Delete(removed));
        status.Update(writer_->Put(*added, collections::EntryValue(id)));
      }
    }
    return status;
  }

  absl::Status AddUniques(const std::vector<UsedKey>& batch) {
    std::vector<std::string> entries;
    entries.reserve(batch.size());
    for (const UsedKey& used : batch) entries.push_back(used.key);
    auto stored = ReadKept(entries);
    absl::Status status = stored.status();
    for (size_t i = 0; status.ok() && i < batch.size(); ++i)
      status = AddUnique(batch[i], (*stored)[i]);
    return status;
  }

  absl::Status AddUnique(const UsedKey& entry, const std::optional<Value>& stored) {
    const std::string owner = stored ? collections::IdInEntry(stored->bytes) : "";
    bool owner_is_loaded = false;
    const KeyUse* taker = nullptr;
    for (const KeyUse& use : entry.uses) {
      owner_is_loaded |= use.data == owner;
      if (use.place.empty()) continue;
      if (taker != nullptr)
        return WithSuffix(Violation(entry.key, use, taker->data), " in ", taker->place);
      taker = &use;
    }
    if (taker == nullptr) return owner_is_loaded ? writer_->Delete(entry.key) : absl::OkStatus();
    if (stored && !owner_is_loaded) return ViolationOfStored(entry.key, *taker, owner);
    return writer_->Put(entry.key, collections::EntryValue(taker->data));
  }

  absl::Status ViolationOfStored(const std::string& entry, const KeyUse& taker,
                                 const std::string& owner) {
    auto json = client_->Get(keys_.Record(owner), snapshot());
    if (!json.ok()) return json.status();
    const NamedIndex& index = *IndexOfEntry(keys_, indexes_, entry);
    const bool produced =
        json->has_value() &&
        collections::Record(owner, (*json)->bytes).EntryIn(keys_, index).value_or("") == entry;
    return Violation(entry, taker, produced ? owner : "");
  }

  // Searches the records for the one with the violation: the entries do not keep the JSON text.
  absl::Status Violation(const std::string& entry, const KeyUse& taker, const std::string& owner) {
    const NamedIndex& index = *IndexOfEntry(keys_, indexes_, entry);
    const std::string wanted = collections::EntryValue(taker.data);
    absl::Status error = ForEachBatch(&load_.records_, [&](const std::vector<UsedKey>& batch) {
      const auto found = std::ranges::find(batch, wanted, &UsedKey::key);
      if (found == batch.end()) return absl::OkStatus();
      const collections::Record record(taker.data, found->uses.front().data);
      return WithIndexedValues(record.UniqueViolation(index, owner), taker.place, record, index);
    });
    KVD_CHECK(!error.ok());
    return error;
  }

  CollectionLoad& load_;
  const collections::Keys& keys_;
  Client* const client_;
  BulkWriter* const writer_;
  collections::Indexes indexes_;                // without those that are being dropped
  client::RowSorter unique_{{kLoadSortBytes}};  // the uses of the entries of unique indexes
  uint64_t sequence_ = 0;
};

CollectionLoad::CollectionLoad(collections::Keys keys, bool replace, std::string id_field)
    : keys_(std::move(keys)),
      replace_(replace),
      id_field_(std::move(id_field)),
      records_({kLoadSortBytes}) {}

absl::Status CollectionLoad::Add(const std::string& place, std::string_view id,
                                 std::string_view json) {
  if (absl::Status valid = collections::CheckId(id); !valid.ok())
    return WithPrefix(valid, place, ": the field ", Printable(id_field_), " is ", Printable(id),
                      ": ");
  // The rest is checked during the commit, which parses the record anyway.
  if (json.size() > collections::kRecordBytesMax)
    return WithPrefix(collections::Record(id, json).status(), place, ": ");
  return AddUse(&records_, collections::EntryValue(id), ++count_, place, json);
}

absl::StatusOr<BulkResult> CollectionLoad::Commit(Client* client, Bulk* bulk, BulkOptions options) {
  constexpr int kAttemptsMax = 10;
  if (absl::Status sorted = records_.Finish(); !sorted.ok()) return sorted;
  options.kind = collections::kLoadChangeKind;
  options.exclusive = true;
  // Other keys under the prefix, such as those of a nested collection, are not affected.
  options.ranges = {{keys_.definition(), keys_.definition() + '\0'},
                    {keys_.repair_mark(), keys_.repair_mark() + '\0', replace_},
                    {keys_.entries().start, keys_.entries().end, replace_},
                    {keys_.records().start, keys_.records().end, replace_}};
  for (int attempt = 1;; ++attempt) {
    auto writer = bulk->NewWriter(options);
    if (!writer.ok()) return writer.status();
    const absl::Status added = Attempt(this, client, writer->get()).AddRows();
    absl::StatusOr<BulkResult> result = added.ok() ? (*writer)->Commit() : added;
    if (!IsBulkStale(result.status()) || attempt == kAttemptsMax) return result;
  }
}

}  // namespace kvd::files
