#include "client/archive/narrow_chain.h"

#include <algorithm>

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
  auto is_unneeded = [&ranges](const internal::v1::BackupSegment& segment) {
    const KeyRange keys{segment.keys().start(), segment.keys().end()};
    return std::none_of(ranges.begin(), ranges.end(),
                        [&keys](const KeyRange& wanted) { return wanted.Overlaps(keys); });
  };
  for (Link& link : chain) {
    auto* segments = link.manifest.mutable_segments();
    segments->erase(std::remove_if(segments->begin(), segments->end(), is_unneeded),
                    segments->end());
  }
  return chain;
}

}  // namespace kvd::backup
