#include "server/recipes/base/entries.h"

#include <algorithm>
#include <charconv>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/lease_records.h"

namespace kvd::served {
namespace {

// Narrows the scan to the keys behind `key`. If that is another name's, the scan also skips all
// keys that differ from an entry at the same byte: a nested queue may have millions.
void ContinueAfter(const std::string& prefix, const std::string& key, ScanSpec* scan) {
  if (recipes::NumberIn(prefix, key)) {
    scan->reverse ? scan->end = key : scan->start = key + '\0';
    return;
  }
  const size_t differs = std::min(key.find_first_not_of("0123456789", prefix.size()),
                                  prefix.size() + recipes::kNumberDigits);
  const std::string foreign = key.substr(0, differs + 1);
  if (scan->reverse) {
    scan->end = foreign;
  } else {
    scan->start = differs < key.size() ? PrefixEnd(foreign) : key + '\0';
  }
}

}  // namespace

absl::StatusOr<std::vector<Entry>> ReadEntries(Transaction& t, const EntryQuery& query) {
  constexpr uint64_t kPageRows = 1'024;
  std::vector<Entry> entries;
  if (query.first > query.last) return entries;
  ScanSpec scan{recipes::NumberedKey(query.prefix, query.first),
                recipes::NumberedKey(query.prefix, query.last) + '\0',
                query.limit == 0 ? kPageRows : query.limit, query.reverse, query.keys_only};
  while (true) {
    auto page = t.Scan(scan, Validation::kNone);
    if (!page.ok()) return page.status();
    for (const v1::ScanResponse::Row& row : (*page)->rows) {
      auto number = recipes::NumberIn(query.prefix, row.key());
      if (number) entries.push_back({*number, &row.version()});
      if (number && entries.size() == query.limit) return entries;
    }
    if ((*page)->rows.size() < scan.limit) return entries;
    ContinueAfter(query.prefix, (*page)->rows.back().key(), &scan);
    scan.limit = std::min(scan.limit * 8, kPageRows);
  }
}

absl::StatusOr<uint64_t> ParseCounter(const std::string& key, Transaction::Value value) {
  uint64_t number = 0;
  if (value == nullptr) return number;
  const std::string& text = value->value();
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error == std::errc() && end == text.data() + text.size() && number < recipes::kNumberMax)
    return number;
  return absl::FailedPreconditionError(absl::StrCat("key ", Printable(key), " has the value ",
                                                    Printable(text), ", not a number below ",
                                                    recipes::kNumberMax));
}

void DeleteLeased(const Context& context, Transaction& t, const std::string& key, uint64_t lease) {
  t.Delete(key);
  if (lease == 0) return;
  const std::string record = lease::AttachedKey(lease, key);
  if (context.in_one_group(key, record)) t.Delete(record);
}

}  // namespace kvd::served
