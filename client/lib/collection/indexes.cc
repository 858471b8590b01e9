// Builds and drops indexes. Each step is a transaction that reads the definition, so any client can
// continue an interrupted operation.
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/lib/collection/definition.h"
#include "client/lib/collection/records.h"
#include "client/lib/kv/transact_for.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"

namespace kvd {
namespace collection {
namespace {

constexpr size_t kEntriesPerDrop = 500;

class IndexChange {
 public:
  IndexChange(Client* client, std::string_view collection, std::string_view index)
      : client_(client), keys_(collection), name_(index) {}

  absl::Status Create(const IndexOptions& options) const {
    if (absl::Status valid = CheckIndex(name_, options); !valid.ok()) return valid;
    for (bool begun = false;;) {
      auto step = client::TransactFor(
          client_, [&](Transaction& t) { return CreateStep(t, options, begun); });
      if (!step.ok() || step->state == State::kReady) return step.status();
      begun = step->state == State::kBuilding;
      if (begun) continue;
      step->rejection.Update(FinishDrop());
      if (!step->rejection.ok()) return step->rejection;
    }
  }

  absl::StatusOr<bool> Drop() const {
    auto existed = client::TransactFor(client_, [&](Transaction& t) -> absl::StatusOr<bool> {
      auto definition = ReadDefinition(t, keys_);
      if (!definition.ok()) return definition.status();
      if (!definition->indexes.contains(name_)) return false;
      SetState(t, definition->indexes, State::kDropping);
      return true;
    });
    if (!existed.ok() || !*existed) return existed;
    if (absl::Status dropped = FinishDrop(); !dropped.ok()) return dropped;
    return true;
  }

 private:
  using State = IndexInfo::State;
  struct Step {
    State state = State::kBuilding;  // after the step
    absl::Status rejection = {};     // of a record that cannot be indexed
  };

  std::string Describe() const {
    return absl::StrCat("index ", Printable(name_), " of ", keys_.Describe());
  }

  // Each state begins without a cursor.
  void SetState(Transaction& t, IndexMap indexes, State state) const {
    indexes.at(name_).state = state;
    WriteDefinition(t, keys_, indexes);
    t.Delete(keys_.BuildCursor(name_));
  }

  absl::StatusOr<Step> CreateStep(Transaction& t, const IndexOptions& options, bool begun) const {
    auto definition = ReadDefinition(t, keys_);
    if (!definition.ok()) return definition.status();
    IndexMap& indexes = definition->indexes;
    auto [index, added] = indexes.try_emplace(name_, IndexInfo{options});
    const IndexInfo& info = index->second;
    if (begun && (added || info.state == State::kDropping))
      return absl::AbortedError(Describe() + " was dropped during its build");
    if (added) {
      absl::Status vacant = definition->stored ? absl::OkStatus() : CheckNoEntries(t, keys_);
      if (!vacant.ok()) return vacant;
      if (indexes.size() > kIndexesMax)
        return LimitError(keys_.Describe(), kIndexesMax, indexes.size(), "indexes");
      SetState(t, indexes, State::kBuilding);
      return Step{State::kBuilding};
    }
    if (info.state != State::kDropping && info.options != options) {
      return absl::FailedPreconditionError(absl::StrCat(
          Describe(), " already exists as ", info.options.unique ? "a unique" : "an ordinary",
          " index on ", absl::StrJoin(info.options.fields, ", "),
          ": drop it, or choose another name"));
    }
    if (info.state != State::kBuilding) return Step{info.state};
    auto step = IndexNextRecords(t, *index);
    if (step.ok() && step->state != State::kBuilding) SetState(t, indexes, step->state);
    return step;
  }

  absl::StatusOr<Step> IndexNextRecords(Transaction& t, const NamedIndex& index) const {
    auto cursor = t.Get(keys_.BuildCursor(name_));
    if (!cursor.ok()) return cursor.status();
    auto rows =
        t.Scan(keys_.Record(*cursor ? **cursor + '\0' : ""), keys_.records().end, kRecordsPerRead);
    if (!rows.ok()) return rows.status();
    std::vector<ParsedRecord> records;
    std::vector<std::string> entries;
    for (const auto& [key, json] : *rows) {
      auto entry = records.emplace_back(keys_.SuffixOf(key), json).EntryIn(keys_, index);
      if (!entry.ok()) return Step{State::kDropping, entry.status()};
      entries.push_back(*std::move(entry));
    }
    // One request reads the entries. Each Get below also sees the puts before it.
    const bool unique = index.second.options.unique;
    if (absl::Status read = unique ? t.MultiGet(entries).status() : absl::OkStatus(); !read.ok())
      return read;
    for (size_t i = 0; i < entries.size(); ++i) {
      std::string value = EntryValue(records[i].id());
      auto stored = unique ? t.Get(entries[i]) : std::optional<std::string>();
      if (!stored.ok()) return stored.status();
      if (stored->value_or(value) != value)
        return Step{State::kDropping, records[i].UniqueViolation(index, **stored)};
      t.Put(entries[i], value);
    }
    if (records.size() < kRecordsPerRead) return Step{State::kReady};
    t.Put(keys_.BuildCursor(name_), records.back().id());
    return Step{State::kBuilding};
  }

  absl::Status FinishDrop() const {
    for (KeyRange rest = keys_.EntriesOf(name_);;) {
      auto next = client::TransactFor(client_, [&](Transaction& t) { return DropStep(t, rest); });
      if (!next.ok() || next->empty()) return next.status();
      rest.start = *std::move(next);
    }
  }

  // Returns the key at which the drop continues, so that it does not scan its own tombstones again;
  // empty when it is done.
  absl::StatusOr<std::string> DropStep(Transaction& t, const KeyRange& rest) const {
    auto definition = ReadDefinition(t, keys_);
    if (!definition.ok()) return definition.status();
    auto index = definition->indexes.find(name_);
    if (index == definition->indexes.end() || index->second.state != State::kDropping) return "";
    auto entries = t.Scan(rest.start, rest.end, kEntriesPerDrop);
    if (!entries.ok()) return entries.status();
    for (const auto& [key, value] : *entries) t.Delete(key);
    if (entries->size() == kEntriesPerDrop) return entries->back().first;
    // The last step covers the whole index, because an undo may have brought entries back.
    if (KeyRange all = keys_.EntriesOf(name_); rest != all) return all.start;
    definition->indexes.erase(index);
    WriteDefinition(t, keys_, definition->indexes);
    t.Delete(keys_.BuildCursor(name_));
    return "";
  }

  Client* const client_;
  const Keys keys_;
  const std::string name_;
};

}  // namespace
}  // namespace collection

absl::StatusOr<IndexMap> Collection::Indexes() const {
  return client::TransactFor(
      client_, [&](Transaction& t) { return ReadStoredIndexes(t, collection::Keys(name_)); });
}

absl::Status Collection::CreateIndex(std::string_view index, const IndexOptions& options) const {
  return collection::IndexChange(client_, name_, index).Create(options);
}

absl::StatusOr<bool> Collection::DropIndex(std::string_view index) const {
  return collection::IndexChange(client_, name_, index).Drop();
}

}  // namespace kvd
