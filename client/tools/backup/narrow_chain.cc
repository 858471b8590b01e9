#include "client/tools/backup/narrow_chain.h"

#include "proto/types/own_keys.h"
#include "proto/types/recipe_keys.h"
#include "proto/types/table_descriptor.h"

namespace kvd::backup {
namespace {

std::vector<KeyRange> RangesToRead(const KeyRange& range) {
  std::vector<KeyRange> ranges = {
      range, PrefixRange(std::string(kDescriptorPrefix)), {OwnKeysStart(), ""}};
  // The range can begin between a lock's counter, NAME#, and its holder, NAME/NUMBER.
  for (size_t size = 0; size < range.start.size(); ++size) {
    if (range.start[size] < '#' || range.start[size] > '/') continue;
    const std::string counter = recipes::CounterOf(range.start.substr(0, size));
    ranges.push_back({counter, counter + '\0'});
  }
  return ranges;
}

}  // namespace

std::vector<Link> NarrowChain(std::vector<Link> chain, const KeyRange& range) {
  const std::vector<KeyRange> ranges = RangesToRead(range);
  for (Link& link : chain) link.wanted = ranges;
  return chain;
}

std::vector<Link> NarrowChainToLeasedKeys(std::vector<Link> chain, std::set<std::string> keys) {
  constexpr size_t kRangesMax = 256;
  if (keys.empty()) return {};
  for (const std::string& key : std::set(keys)) {
    if (key.size() > recipes::kNumberDigits)
      keys.insert(recipes::CounterOf(key.substr(0, key.size() - recipes::kNumberDigits - 1)));
  }
  std::vector<KeyRange> ranges;
  size_t index = 0;
  for (const std::string& key : keys) {
    if (index++ % (keys.size() / kRangesMax + 1) == 0) ranges.push_back({key, ""});
    ranges.back().end = key + '\0';
  }
  for (Link& link : chain) link.wanted = ranges;
  return chain;
}

}  // namespace kvd::backup
