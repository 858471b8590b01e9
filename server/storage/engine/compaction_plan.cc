#include "server/storage/engine/compaction_plan.h"

#include <algorithm>
#include <map>
#include <set>
#include <string_view>
#include <utility>

namespace kvd::storage {
namespace {

using Level = std::vector<SortedFile>;  // by first key

struct Span {
  std::string_view first, last;
  uint64_t bytes = 0;
};

// Those of the level that overlap the span.
Span OverlappingOnce(const Level& level, const Span& span) {
  auto first = level.begin();
  if (!level.empty() && first->level != 0) {
    first = std::partition_point(level.begin(), level.end(), [&](const SortedFile& file) {
      return file.last_key < span.first;
    });
  }
  Span found{span.first, span.last, 0};
  for (auto it = first; it != level.end() && it->first_key <= span.last; ++it) {
    if (it->last_key < span.first) continue;
    found.first = std::min<std::string_view>(found.first, it->first_key);
    found.last = std::max<std::string_view>(found.last, it->last_key);
    found.bytes += it->bytes;
  }
  return found;
}

// And those that overlap them: in level 0 alone files overlap each other.
Span Overlapping(const Level& level, const Span& span) {
  Span found = OverlappingOnce(level, span);
  for (uint64_t bytes = 0; bytes != found.bytes && level.front().level == 0;) {
    bytes = found.bytes;
    found = OverlappingOnce(level, found);
  }
  return found;
}

}  // namespace

std::vector<CompactionStep> PlanCompactions(const std::vector<SortedFile>& files, int base_level) {
  std::map<int, Level> levels;
  for (const SortedFile& file : files) levels[file.level].push_back(file);
  for (auto& [number, level] : levels)
    std::sort(level.begin(), level.end(),
              [](const SortedFile& a, const SortedFile& b) { return a.first_key < b.first_key; });
  std::vector<CompactionStep> steps;
  if (levels.empty()) return steps;
  if (base_level < levels.rbegin()->first) levels.try_emplace(base_level);
  const Level& lowest = levels.rbegin()->second;
  std::string first_key = files.front().first_key, last_key = files.front().last_key;
  std::set<std::string> ends;
  for (const SortedFile& file : files) {
    first_key = std::min(first_key, file.first_key);
    last_key = std::max(last_key, file.last_key);
    if (file.level != 0) ends.insert(file.last_key);
  }
  ends.insert(last_key);
  for (const std::string& end : ends) {
    Span own{first_key, end, 0};
    bool overlap_each_other = lowest.front().level == 0 && lowest.size() > 1;
    CompactionStep step{first_key, end, Overlapping(lowest, own).bytes, overlap_each_other};
    for (auto upper = levels.begin(), lower = std::next(upper); lower != levels.end();
         upper = lower++) {
      Span read = Overlapping(upper->second, own);
      if (read.bytes == 0) continue;
      step.merges = true;
      step.bytes = std::max(step.bytes, read.bytes + Overlapping(lower->second, read).bytes);
    }
    if (step.bytes != 0) steps.push_back(std::move(step));
    first_key = end + '\0';
  }
  return steps;
}

}  // namespace kvd::storage
