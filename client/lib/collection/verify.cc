// Compares a collection's indexes with its records. Each finding comes from one snapshot, so
// concurrent writes cause no false ones.
#include "absl/strings/str_cat.h"
#include "client/lib/collection/definition.h"
#include "client/lib/collection/read_current.h"
#include "client/lib/collection/records.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd {
namespace collection {
namespace {

constexpr uint64_t kFindingsPerKind = 20;

class Verifier {
 public:
  Verifier(Client* client, std::string_view name, bool repair)
      : client_(client), keys_(name), repair_(repair) {}

  absl::StatusOr<CollectionReport> Run() {
    absl::Status status = Pass(keys_.entries(), &Verifier::CheckEntries);
    if (status.ok()) status = Pass(keys_.records(), &Verifier::CheckRecords);
    if (!status.ok()) return status;
    return report_;
  }

 private:
  using Rows = Transaction::Rows;
  using Check = absl::Status (Verifier::*)(Transaction&, const IndexMap&, const Rows&);

  absl::Status Pass(KeyRange rest, Check check) {
    while (true) {
      const CollectionReport committed = report_;
      std::string next;
      auto check_page = [&](Transaction& t) {
        report_ = committed;
        auto indexes = ReadStoredIndexes(t, keys_);
        if (!indexes.ok()) return indexes.status();
        auto rows = t.Scan(rest.start, rest.end, kRecordsPerRead);
        if (!rows.ok()) return rows.status();
        next = rows->size() < kRecordsPerRead ? "" : rows->back().first + '\0';
        return (this->*check)(t, *indexes, *rows);
      };
      absl::Status status = ReadCurrent(client_, check_page);
      bool repairable = report_.missing > committed.missing || report_.stale > committed.stale;
      if (status.ok() && repair_ && repairable) status = client_->Transact(check_page);
      if (!status.ok() || next.empty()) return status;
      rest.start = next;
    }
  }

  void Note(uint64_t* count, std::string finding) {
    if (++*count <= kFindingsPerKind) report_.findings.push_back(std::move(finding));
  }

  absl::Status CheckEntries(Transaction& t, const IndexMap& indexes, const Rows& entries) {
    auto records = ResolveEntries(t, keys_, indexes, entries);
    if (!records.ok()) return records.status();
    for (size_t i = 0; i < entries.size(); ++i) {
      if ((*records)[i]) continue;
      const std::string& key = entries[i].first;
      const NamedIndex* index = IndexOfEntry(keys_, indexes, key);
      if (index != nullptr && index->second.state == IndexInfo::State::kDropping) continue;
      auto elements = tuple::Unpack(keys_.SuffixOf(key));
      Note(&report_.stale, absl::StrCat("no record produces the entry ",
                                        elements.ok() ? tuple::ToText(*elements) : Printable(key)));
      if (repair_) t.Delete(key);
    }
    return absl::OkStatus();
  }

  absl::Status CheckRecords(Transaction& t, const IndexMap& indexes, const Rows& rows) {
    IndexMap ready = indexes;
    std::erase_if(ready, [](const NamedIndex& index) {
      return index.second.state != IndexInfo::State::kReady;
    });
    std::vector<ParsedRecord> records;
    std::vector<std::string> entries;
    for (const auto& [key, json] : rows) {
      const ParsedRecord& record = records.emplace_back(keys_.SuffixOf(key), json);
      for (const NamedIndex& index : ready) {
        if (auto entry = record.EntryIn(keys_, index); entry.ok())
          entries.push_back(*std::move(entry));
      }
    }
    // The transaction keeps these values, so CheckRecord needs no request for a correct entry.
    absl::Status status = t.MultiGet(entries).status();
    for (const ParsedRecord& record : records) {
      if (status.ok()) status = CheckRecord(t, ready, record);
    }
    return status;
  }

  absl::Status CheckRecord(Transaction& t, const IndexMap& ready, const ParsedRecord& record) {
    ++report_.records;
    absl::Status valid = record.status();
    for (const NamedIndex& index : ready) {
      auto entry = record.EntryIn(keys_, index);
      valid.Update(entry.status());
      if (!entry.ok()) continue;
      auto value = t.Get(*entry);
      if (!value.ok()) return value.status();
      if (*value == EntryValue(record.id())) continue;
      auto owner = *value ? ResolveEntries(t, keys_, ready, {{*entry, **value}}) : EntryRecords(1);
      if (!owner.ok()) return owner.status();
      if (owner->front()) {
        valid.Update(record.UniqueViolation(index, **value));
        continue;
      }
      Note(&report_.missing, absl::StrCat("record ", Printable(record.id()),
                                          " is missing from index ", Printable(index.first)));
      if (repair_) t.Put(*entry, EntryValue(record.id()));
    }
    if (!valid.ok()) Note(&report_.invalid, std::string(valid.message()));
    return absl::OkStatus();
  }

  Client* const client_;
  const Keys keys_;
  const bool repair_;
  CollectionReport report_;
};

}  // namespace
}  // namespace collection

absl::StatusOr<CollectionReport> Collection::Verify() const {
  return collection::Verifier(client_, name_, /*repair=*/false).Run();
}

absl::StatusOr<CollectionReport> Collection::Repair() const {
  return collection::Verifier(client_, name_, /*repair=*/true).Run();
}

}  // namespace kvd
