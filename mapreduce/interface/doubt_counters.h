// Counters by which the tasks of a query report doubts about its result. The status of the job
// turns them into warnings. A name is one of these prefixes, followed by its subject.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace kvd::mapreduce {

// The subject is a column: values whose time of day or UTC offset its inferred type has discarded.
inline constexpr std::string_view kCutValues = "kvd.cut ";
// The subject is a column: values that are read as text because of an outdated inference.
inline constexpr std::string_view kUntypedValues = "kvd.untyped ";
// The subject is a column that is ordered as text by its inferred type: the sampled values that
// look like numbers or times, and the others. Both prefixes have one length, to cut a subject
// alike.
inline constexpr std::string_view kFigures = "kvd.figures ";
inline constexpr std::string_view kPlainTexts = "kvd.phrases ";
// The same for a template's condition. A map function cannot set counters of the prefix "kvd.".
inline constexpr std::string_view kComparedFigures = "sql.figures ";
inline constexpr std::string_view kComparedPlainTexts = "sql.phrases ";
// The subject is the position of a template's typed key, a space, and the number of a CellForm that
// a task has seen there; or kPaddedScale, if the task has seen an ambiguous cell.
inline constexpr std::string_view kKeyScales = "sql.scale ";
inline constexpr std::string_view kPaddedScale = "padded";
// The subject is a JSON field that * has omitted: the records that have it. The data determines
// how many of these exist, so they lack the prefix of the counters that a job always keeps.
inline constexpr std::string_view kOmittedFields = "sql.omitted ";
// The subject is the name of a time zone, a space and a hash of its rules: the tasks that used it.
inline constexpr std::string_view kZoneRules = "kvd.zone ";

inline std::string DoubtCounter(std::string_view prefix, std::string_view subject) {
  constexpr size_t kNameBytesMax = 64;
  return std::string(prefix).append(subject.substr(0, kNameBytesMax - prefix.size()));
}

// The ordered columns of text in which most values look like numbers or times.
template <class Counters>
std::vector<std::string> ColumnsOfFigures(const Counters& counters) {
  std::vector<std::string> columns;
  for (const auto& [name, figures] : counters) {
    const bool is_template = name.starts_with(kComparedFigures);
    if (!name.starts_with(kFigures) && !is_template) continue;
    const std::string column = name.substr(kFigures.size());
    const auto texts =
        counters.find(DoubtCounter(is_template ? kComparedPlainTexts : kPlainTexts, column));
    if (figures > (texts == counters.end() ? 0 : texts->second)) columns.push_back(column);
  }
  return columns;
}

}  // namespace kvd::mapreduce
