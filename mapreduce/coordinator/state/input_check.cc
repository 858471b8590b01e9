#include "mapreduce/coordinator/state/input_check.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "mapreduce/interface/field_counters.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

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
    return input.start.empty() ? "there are no keys"
                               : absl::StrCat("no key begins with ", Printable(input.start));
  }
  return absl::StrCat("there is no key from ", Printable(input.start),
                      input.end.empty() ? " onwards" : absl::StrCat(" to ", Printable(input.end)));
}

}  // namespace

std::string FindEmptyInput(const Entry& entry) {
  if (!entry.spec->version_2 || entry.spec->allow_empty || entry.spec->query) return "";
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

std::string FindTemporaryCopy(const Entry& entry) {
  const JobSpec& spec = *entry.spec;
  bool copies = spec.map.kind == CodeKind::kBuiltin &&
                (spec.map.text == "identity" || spec.map.text == "sample") && !spec.reduce &&
                spec.aggregator == Aggregator::kNone && spec.output.IsKeys();
  // A standing job deletes the copy of a key when that key expires.
  if (!copies || spec.standing) return "";
  auto permitted = spec.map.parameters.find("permanent");
  if (permitted != spec.map.parameters.end() && permitted->second == "true") return "";
  auto temporary = entry.counters.find("kvd.map_temporary");
  if (temporary == entry.counters.end() || temporary->second == 0) return "";
  return absl::StrCat(temporary->second,
                      " input keys have a TTL or a lease, and their copies would be permanent. "
                      "Nothing was written; -p permanent=true permits it");
}

std::string FindAbsentField(const Entry& entry) {
  // The output of a standing job follows an input that loses the last row with a field.
  if (entry.spec->map.kind != CodeKind::kBuiltin || entry.job.standing.runs > 0) return "";
  for (const auto& [counter, rows] : entry.counters) {
    if (rows == 0 || !counter.starts_with(mapreduce::kRowsWithoutField)) continue;
    std::string field = counter.substr(mapreduce::kRowsWithoutField.size());
    std::string with = mapreduce::FieldCounter(mapreduce::kRowsWithField, field);
    // A task without the counter proves nothing: a store of an earlier version may have run it.
    bool absent = std::all_of(entry.maps.begin(), entry.maps.end(), [&with](const Task& map) {
      if (!map.output) return false;
      auto count = map.output->counters.find(with);
      return count == map.output->counters.end() ? ReadNothing(map) : count->second == 0;
    });
    if (!absent) continue;
    return absl::StrCat("no row has the JSON field \"", ToUtf8(field), "\" (", rows,
                        " rows were read). Names are case-sensitive, and a nested field is written "
                        "a.b. Nothing was written; -p optional=FIELD reads the field as null");
  }
  return "";
}

}  // namespace kvd::jobs
