// Counters by which the tasks of a query report doubts about its result. The status of the job
// turns them into warnings. A name is one of these prefixes, followed by its subject.
#pragma once

#include <string>
#include <string_view>

namespace kvd::mapreduce {

// The subject is a column: values whose time of day or UTC offset its inferred type has discarded.
inline constexpr std::string_view kCutValues = "kvd.cut ";
// The subject is a column: values that are read as text because of an outdated inference.
inline constexpr std::string_view kUntypedValues = "kvd.untyped ";
// The subject is a JSON field that * has omitted: the records that have it. The data determines
// how many of these exist, so they lack the prefix of the counters that a job always keeps.
inline constexpr std::string_view kOmittedFields = "sql.omitted ";
// The subject is the name of a time zone, a space and a hash of its rules: the tasks that used it.
inline constexpr std::string_view kZoneRules = "kvd.zone ";

inline std::string DoubtCounter(std::string_view prefix, std::string_view subject) {
  constexpr size_t kNameBytesMax = 64;
  return std::string(prefix).append(subject.substr(0, kNameBytesMax - prefix.size()));
}

}  // namespace kvd::mapreduce
