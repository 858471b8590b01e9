// The methods of Collection that read and write records.
#include "kvd/collection.h"

#include "absl/strings/str_cat.h"
#include "client/lib/collection/definition.h"
#include "client/lib/collection/read_current.h"
#include "client/lib/collection/records.h"
#include "client/lib/kv/transact_for.h"
#include "client/lib/tuple/type_codes.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/page_token.h"

namespace kvd {
namespace collection {
namespace {

constexpr uint64_t kPageRecordsMax = 1'000;

absl::Status CheckPage(const Keys& keys, const PageOptions& page) {
  if (page.limit >= 1 && page.limit <= kPageRecordsMax) return keys.CheckName();
  return absl::InvalidArgumentError(
      absl::StrCat("limit is ", page.limit, ", it must be 1 to ", kPageRecordsMax));
}

absl::StatusOr<Transaction::Rows> ReadPage(Transaction& t, const Keys& keys, const KeyRange& range,
                                           const PageOptions& page) {
  if (absl::Status valid = CheckPage(keys, page); !valid.ok()) return valid;
  auto rest = NarrowScanRange(range, "", page.page_token, page.reverse);
  if (!rest.ok()) return rest.status();
  return page.reverse ? t.ScanReverse(rest->start, rest->end, page.limit)
                      : t.Scan(rest->start, rest->end, page.limit);
}

std::string NextPageToken(const Transaction::Rows& rows, const PageOptions& page) {
  return rows.size() < page.limit ? "" : PageTokenAfter(rows.back().first, page.reverse);
}

// All packed values of the same JSON type as this one.
KeyRange RangeOfType(const std::string& packed) {
  const bool boolean = packed[0] == tuple::kFalse || packed[0] == tuple::kTrue;
  const char first = boolean ? static_cast<char>(tuple::kFalse) : packed[0];
  return {std::string(1, first), std::string(1, static_cast<char>(first + (boolean ? 2 : 1)))};
}

absl::StatusOr<KeyRange> RangeOfQuery(const Keys& keys, const NamedIndex& index,
                                      const IndexQuery& query) {
  size_t used = query.values.size() + (query.start || query.end ? 1 : 0);
  if (size_t fields = index.second.options.fields.size(); used > fields) {
    return absl::InvalidArgumentError(absl::StrCat("the query uses ", used, " fields, but index ",
                                                   Printable(index.first), " has ", fields));
  }
  auto values = PackValues(query.values);
  auto start = query.start ? PackValues({*query.start}) : std::string();
  auto end = query.end ? PackValues({*query.end}) : std::string("\xff");
  for (const auto* packed : {&values, &start, &end}) {
    if (!packed->ok()) return packed->status();
  }
  if (query.start && !query.end) end = RangeOfType(*start).end;
  if (query.end && !query.start) start = RangeOfType(*end).start;
  if (*end < *start) return absl::InvalidArgumentError("the query's end is below its start");
  std::string base = keys.EntriesOf(index.first).start + *values;
  return KeyRange{base + *start, base + *end};
}

absl::StatusOr<RecordPage> CurrentPage(
    Client* client, const std::function<absl::StatusOr<RecordPage>(Transaction&)>& read) {
  absl::StatusOr<RecordPage> page;
  absl::Status status = ReadCurrent(client, [&](Transaction& t) {
    page = read(t);
    return page.status();
  });
  if (!status.ok()) return status;
  return page;
}

}  // namespace
}  // namespace collection

Collection::Collection(Client* client, std::string_view name) : client_(client), name_(name) {}

absl::StatusOr<std::optional<std::string>> Collection::Get(std::string_view id) const {
  return client::TransactFor(client_, [&](Transaction& t) { return GetIn(t, id); });
}

absl::StatusOr<std::optional<std::string>> Collection::GetIn(Transaction& transaction,
                                                             std::string_view id) const {
  const collection::Keys keys(name_);
  absl::Status valid = keys.CheckName();
  valid.Update(collection::CheckId(id));
  if (!valid.ok()) return valid;
  return transaction.Get(keys.Record(id));
}

absl::Status Collection::Put(std::string_view id, std::string_view json) const {
  return client_->Transact([&](Transaction& t) { return PutIn(t, id, json); });
}

absl::Status Collection::PutIn(Transaction& transaction, std::string_view id,
                               std::string_view json) const {
  return WriteRecord(transaction, collection::Keys(name_), id, json).status();
}

absl::StatusOr<bool> Collection::Delete(std::string_view id) const {
  return client::TransactFor(client_, [&](Transaction& t) { return DeleteIn(t, id); });
}

absl::StatusOr<bool> Collection::DeleteIn(Transaction& transaction, std::string_view id) const {
  return WriteRecord(transaction, collection::Keys(name_), id, std::nullopt);
}

absl::StatusOr<RecordPage> Collection::Scan(const PageOptions& page) const {
  return collection::CurrentPage(client_, [&](Transaction& t) { return ScanIn(t, page); });
}

absl::StatusOr<RecordPage> Collection::ScanIn(Transaction& transaction,
                                              const PageOptions& page) const {
  const collection::Keys keys(name_);
  auto rows = collection::ReadPage(transaction, keys, keys.records(), page);
  if (!rows.ok()) return rows.status();
  RecordPage result{.next_page_token = collection::NextPageToken(*rows, page)};
  for (auto& [key, json] : *rows) result.records.push_back({keys.SuffixOf(key), std::move(json)});
  return result;
}

absl::StatusOr<RecordPage> Collection::Find(std::string_view index, const IndexQuery& query,
                                            const PageOptions& page) const {
  return collection::CurrentPage(client_,
                                 [&](Transaction& t) { return FindIn(t, index, query, page); });
}

absl::StatusOr<RecordPage> Collection::FindIn(Transaction& transaction, std::string_view index,
                                              const IndexQuery& query,
                                              const PageOptions& page) const {
  const collection::Keys keys(name_);
  auto indexes = ReadStoredIndexes(transaction, keys);
  if (!indexes.ok()) return indexes.status();
  auto found = indexes->find(index);
  std::string subject = absl::StrCat("index ", Printable(index), " of ", keys.Describe());
  if (found == indexes->end()) return absl::NotFoundError(subject + " does not exist");
  if (found->second.state != IndexInfo::State::kReady) {
    return absl::FailedPreconditionError(
        absl::StrCat(subject, " is ", collection::StateName(found->second.state),
                     "; if that was interrupted, create or drop the index again"));
  }
  auto range = collection::RangeOfQuery(keys, *found, query);
  if (!range.ok()) return range.status();
  auto entries = collection::ReadPage(transaction, keys, *range, page);
  if (!entries.ok()) return entries.status();
  auto records = ResolveEntries(transaction, keys, {*found}, *entries);
  if (!records.ok()) return records.status();
  RecordPage result{.next_page_token = collection::NextPageToken(*entries, page)};
  for (auto& record : *records) {
    if (!record) {
      return absl::FailedPreconditionError(
          subject + " has an entry that does not match its record: run kvctl collection repair");
    }
    result.records.push_back(*std::move(record));
  }
  return result;
}

}  // namespace kvd
