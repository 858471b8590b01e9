#include "client/lib/recipes/entries.h"

#include <algorithm>
#include <thread>

#include "client/lib/connection/time_max.h"

namespace kvd::recipes {
namespace {

using std::chrono::milliseconds;

milliseconds Left(Clock::time_point until) {
  return std::max(milliseconds(0), std::chrono::duration_cast<milliseconds>(until - Clock::now()));
}

// Narrows the scan to the keys behind `key`. If that is another name's, the scan also skips all
// keys that differ from an entry at the same byte: a nested queue may have millions.
void ContinueAfter(const std::string& prefix, const std::string& key, ScanOptions* scan) {
  if (NumberIn(prefix, key)) {
    scan->reverse ? scan->end = key : scan->start = key + '\0';
    return;
  }
  size_t differs =
      std::min(key.find_first_not_of("0123456789", prefix.size()), prefix.size() + kNumberDigits);
  std::string foreign = key.substr(0, differs + 1);
  if (scan->reverse) {
    scan->end = foreign;
  } else {
    scan->start = differs < key.size() ? PrefixEnd(foreign) : key + '\0';
  }
}

}  // namespace

Clock::time_point EndOf(milliseconds wait) { return Clock::now() + client::AtMostTimeMax(wait); }

KeyRange RangeOf(const EntryQuery& query) {
  return {NumberedKey(query.prefix, query.first), NumberedKey(query.prefix, query.last) + '\0'};
}

absl::StatusOr<Entries> ReadEntries(Client* client, const EntryQuery& query) {
  Entries out;
  auto timestamp =
      VisitEntries(client, query, [&](Entry entry) { out.rows.push_back(std::move(entry)); });
  if (!timestamp.ok()) return timestamp.status();
  out.timestamp = *timestamp;
  return out;
}

absl::StatusOr<uint64_t> VisitEntries(Client* client, const EntryQuery& query,
                                      const std::function<void(Entry)>& visit) {
  constexpr uint64_t kPageRows = 1'024;
  KeyRange range = RangeOf(query);
  ScanOptions scan;
  scan.start = range.start;
  scan.end = range.end;
  scan.limit = query.limit == 0 ? kPageRows : query.limit;
  scan.reverse = query.reverse;
  scan.keys_only = query.keys_only;
  if (query.timestamp != 0)
    scan.read = {.consistency = Consistency::kSnapshot, .timestamp = query.timestamp};
  uint64_t left = query.limit == 0 ? UINT64_MAX : query.limit;
  while (scan.start < scan.end) {
    auto scanner = client->Scan(scan);
    std::string last;
    uint64_t seen = 0;
    for (; scanner->Next(); ++seen) {
      last = scanner->key();
      auto number = NumberIn(query.prefix, last);
      if (!number || left == 0) continue;
      visit({last, *number, scanner->value()});
      --left;
    }
    if (!scanner->status().ok()) return scanner->status();
    scan.read = {.consistency = Consistency::kSnapshot, .timestamp = scanner->timestamp()};
    if (seen < scan.limit || left == 0) break;
    ContinueAfter(query.prefix, last, &scan);
    scan.limit = std::min(scan.limit * 8, kPageRows);
  }
  return scan.read.timestamp;
}

void AwaitChange(Client* client, const std::vector<EntryQuery>& queries, uint64_t after,
                 Clock::time_point until, std::chrono::seconds interval) {
  WatchOptions options;
  options.start = RangeOf(queries.front()).start;
  options.end = RangeOf(queries.back()).end;
  options.after = after;
  options.keys_only = true;
  auto is_entry = [&](const Change& change) {
    return std::any_of(queries.begin(), queries.end(), [&](const EntryQuery& query) {
      return NumberIn(query.prefix, change.key).has_value();
    });
  };
  auto watcher = client->Watch(options);
  Clock::time_point end = std::min(until, Clock::now() + interval);
  while (Clock::now() < end) {
    auto next = watcher->Next(Left(end));
    if (!next.ok()) return std::this_thread::sleep_for(milliseconds(50));
    if (std::any_of(next->changes.begin(), next->changes.end(), is_entry)) return;
  }
}

}  // namespace kvd::recipes
