#include "client/lib/recipes/entries.h"

#include <algorithm>
#include <thread>

#include "proto/types/key_range.h"
#include "proto/types/recipe_keys.h"

namespace kvd::recipes {
namespace {

// The start of a scan behind `key`. If that is another name's, the scan also skips all keys that
// differ from an entry at the same byte: a nested queue may have millions.
std::string StartAfter(const std::string& prefix, const std::string& key) {
  size_t differs =
      std::min(key.find_first_not_of("0123456789", prefix.size()), prefix.size() + kNumberDigits);
  return differs < key.size() ? PrefixEnd(key.substr(0, differs + 1)) : key + '\0';
}

}  // namespace

absl::StatusOr<Entries> ReadEntries(Client* client, const std::string& prefix, uint64_t first,
                                    uint64_t last, uint64_t limit) {
  constexpr uint64_t kPageRows = 1'024;
  ScanOptions scan{.start = NumberedKey(prefix, first),
                   .end = NumberedKey(prefix, last) + '\0',
                   .limit = limit,
                   .keys_only = true};
  Entries entries;
  while (scan.start < scan.end) {
    auto page = client->ScanPage(scan);
    if (!page.ok()) return page.status();
    entries.timestamp = page->timestamp;
    for (const auto& [key, value] : page->rows) {
      auto number = NumberIn(prefix, key);
      if (number && entries.rows.size() < limit) entries.rows.push_back({key, *number});
    }
    if (page->rows.size() < scan.limit || entries.rows.size() == limit) break;
    scan.read = {.consistency = Consistency::kSnapshot, .timestamp = page->timestamp};
    scan.start = StartAfter(prefix, page->rows.back().first);
    scan.limit = std::min(scan.limit * 8, kPageRows);
  }
  return entries;
}

void AwaitChange(Client* client, const std::string& key, uint64_t after,
                 std::chrono::steady_clock::time_point until) {
  using Clock = std::chrono::steady_clock;
  constexpr std::chrono::seconds kReadAgainAfter(2);
  auto watcher =
      client->Watch({.start = key, .end = key + '\0', .after = after, .keys_only = true});
  const Clock::time_point end = std::min(until, Clock::now() + kReadAgainAfter);
  for (auto now = Clock::now(); now < end; now = Clock::now()) {
    auto next = watcher->Next(std::chrono::ceil<std::chrono::milliseconds>(end - now));
    if (!next.ok()) return std::this_thread::sleep_for(std::chrono::milliseconds(50));
    if (!next->changes.empty()) return;
  }
}

}  // namespace kvd::recipes
