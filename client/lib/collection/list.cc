#include "client/lib/collection/list.h"

#include <algorithm>
#include <map>

#include "client/lib/collection/collection_keys.h"

namespace kvd::collection {

absl::StatusOr<std::vector<std::string>> List(Client* client, const std::string& prefix) {
  constexpr uint64_t kPageKeys = 4'096;
  std::vector<std::string> names;
  std::map<std::string, std::string> skipped;  // ranges that the scan has not reached, by start
  const std::string end = PrefixEnd(prefix);
  for (std::string start = prefix;;) {
    const std::string stop = skipped.empty() ? end : skipped.begin()->first;
    auto scanner =
        client->Scan({.start = start, .end = stop, .limit = kPageKeys, .keys_only = true});
    uint64_t seen = 0;
    bool found = false;
    for (; !found && scanner->Next(); ++seen) {
      const std::string key(scanner->key());
      start = key + '\0';
      const std::string name = key.substr(0, key.rfind('/'));
      const Keys keys(name);
      found = key == keys.definition() && keys.CheckName().ok();
      if (!found) continue;
      names.push_back(name);
      for (const KeyRange& range : {keys.entries(), keys.records()}) {
        if (range.start.starts_with(prefix)) skipped.emplace(range.start, range.end);
      }
    }
    if (!scanner->status().ok()) return scanner->status();
    if (found || seen == kPageKeys) continue;
    if (skipped.empty()) break;
    start = skipped.extract(skipped.begin()).mapped();
  }
  std::ranges::sort(names);
  return names;
}

}  // namespace kvd::collection
