#include "mapreduce/messages/job_warnings.h"

#include <map>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "mapreduce/interface/doubt_counters.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::jobs {
namespace {

constexpr char kInferAdvice[] = "; kvctl table infer updates the table's columns and types";

// The nonzero counters with this prefix, by their subjects.
Counters SubjectsOf(const Counters& counters, std::string_view prefix) {
  Counters subjects;
  for (const auto& [name, count] : counters) {
    if (count != 0 && name.starts_with(prefix)) subjects[name.substr(prefix.size())] = count;
  }
  return subjects;
}

void AddTypeWarnings(const Counters& counters, std::vector<std::string>* warnings) {
  const std::pair<std::string_view, const char*> effects[] = {
      {mapreduce::kCutValues, "the inferred type discards the time of day or the UTC offset of "},
      {mapreduce::kUntypedValues, "an outdated type inference reads as text "}};
  for (const auto& [prefix, effect] : effects) {
    for (const auto& [column, count] : SubjectsOf(counters, prefix)) {
      warnings->push_back(absl::StrCat("column ", Readable(column), ": ", effect, count,
                                       count == 1 ? " value" : " values", kInferAdvice));
    }
  }
}

void AddTextWarnings(const Counters& counters, std::vector<std::string>* warnings) {
  for (const std::string& column : mapreduce::ColumnsOfFigures(counters)) {
    warnings->push_back(absl::StrCat(
        "column ", Readable(column),
        " is text, in which 9 follows 100, although most of its values look like numbers or times; "
        "kvctl import --dry-run of its files under a new prefix names the option that gives it a "
        "type; x::text in SQL, or text(x) in a template, "
        "confirms this order"));
  }
  std::map<std::string, int> scales;
  const Counters subjects = SubjectsOf(counters, mapreduce::kKeyScales);
  for (const auto& [subject, tasks] : subjects) {
    const std::string key = subject.substr(0, subject.find(' ') + 1);
    // The padding is one of the three subjects.
    if (++scales[key] != 3 || !subjects.contains(key + std::string(mapreduce::kPaddedScale)))
      continue;
    warnings->push_back(absl::StrCat(
        "key column ", key,
        "has values in different forms, and keys such as 1.5 and 1.50, or true and TRUE, "
        "differ in a template; use kvctl sql, or number(X) in --select and in join-tables"));
  }
}

void AddOmittedFields(const Counters& counters, std::vector<std::string>* warnings) {
  std::vector<std::string> fields;
  for (const auto& [field, count] : SubjectsOf(counters, mapreduce::kOmittedFields)) {
    if (fields.size() <= kWarningsMax)
      fields.push_back(fields.size() < kWarningsMax ? Printable(field) : "...");
  }
  if (fields.empty()) return;
  warnings->push_back(absl::StrCat("* omits JSON fields that are not columns of the table: ",
                                   absl::StrJoin(fields, ", "), kInferAdvice));
}

void AddZoneWarnings(const Counters& counters, std::vector<std::string>* warnings) {
  std::map<std::string, int> versions;
  for (const auto& [subject, tasks] : SubjectsOf(counters, mapreduce::kZoneRules)) {
    const std::string zone = subject.substr(0, subject.rfind(' '));
    if (++versions[zone] != 2) continue;
    warnings->push_back(absl::StrCat(
        "stores have applied different rules for the time zone ", zone,
        ", so times may be inconsistent; install the same tzdata on all stores, restart them, and "
        "repeat the statement"));
  }
}

}  // namespace

std::vector<std::string> WarningsOf(const Job& job) {
  std::vector<std::string> warnings = job.warnings;
  AddZoneWarnings(job.counters, &warnings);
  AddOmittedFields(job.counters, &warnings);
  AddTypeWarnings(job.counters, &warnings);
  AddTextWarnings(job.counters, &warnings);
  if (warnings.size() > 2 * kWarningsMax) warnings.resize(2 * kWarningsMax);
  return warnings;
}

}  // namespace kvd::jobs
