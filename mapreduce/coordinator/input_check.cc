#include "mapreduce/coordinator/input_check.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/bytes.h"

namespace kvd::jobs {
namespace {

// Whether a map task has read no row of its input, as its runner counts them.
bool ReadNothing(const Task& map) {
  if (!map.output) return false;
  const Counters& counters = map.output->counters;
  auto taken = counters.find("kvd.map_records");
  auto skipped = counters.find("kvd.map_skipped");
  return taken != counters.end() && taken->second == 0 &&
         (skipped == counters.end() || skipped->second == 0);
}

std::string DescribeInput(const KeyRange& input) {
  if (input.end == PrefixEnd(input.start)) {
    return input.start.empty() ? "there is no key at all"
                               : absl::StrCat("no key begins with ", Printable(input.start));
  }
  return absl::StrCat("there is no key from ", Printable(input.start),
                      input.end.empty() ? " on" : absl::StrCat(" to ", Printable(input.end)));
}

}  // namespace

std::string FindEmptyInput(const Entry& entry) {
  if (!entry.spec->version_2 || entry.spec->allow_empty) return "";
  // The output of a standing job follows an input that becomes empty.
  if (entry.job.standing.runs > 0) return "";
  for (const KeyRange& input : entry.spec->inputs) {
    bool found = std::any_of(entry.maps.begin(), entry.maps.end(), [&input](const Task& map) {
      return input.Contains(map.slice.range.start) && !ReadNothing(map);
    });
    if (found) continue;
    return absl::StrCat("an input is empty: ", DescribeInput(input),
                        ". Nothing was written; allow_empty (kvctl: --allow-empty) permits it");
  }
  return "";
}

}  // namespace kvd::jobs
