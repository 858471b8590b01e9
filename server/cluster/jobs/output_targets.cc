#include "server/cluster/jobs/output_targets.h"

#include <algorithm>
#include <set>

namespace kvd::node {

// A shard that moves may be served at its new owner already, though the map does not say so yet.
std::vector<GroupId> GroupsServing(const shardctrler::State& cluster,
                                   const std::vector<KeyRange>& ranges) {
  std::set<GroupId> groups;
  const auto& shards = cluster.shards().shards();
  for (const KeyRange& range : ranges) {
    auto it = shards.upper_bound(range.start);
    if (it != shards.begin()) --it;
    for (; it != shards.end() && (range.end.empty() || it->first < range.end); ++it) {
      groups.insert(it->second.group);
      const shardctrler::Operation* open = cluster.FindOperation(it->second.operation);
      if (open != nullptr && open->to) groups.insert(open->to);
    }
  }
  return {groups.begin(), groups.end()};
}

bool CoverExactly(std::vector<KeyRange> parts, const KeyRange& all) {
  std::sort(parts.begin(), parts.end(),
            [](const KeyRange& a, const KeyRange& b) { return a.start < b.start; });
  std::string upto = all.start;
  for (const KeyRange& part : parts) {
    if (part.start != upto) return false;
    upto = part.end;
  }
  return !parts.empty() && upto == all.end;
}

}  // namespace kvd::node
