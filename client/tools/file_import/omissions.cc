#include "client/tools/file_import/omissions.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace kvd::files {
namespace {

struct ReasonText {
  const char *json, *verb, *noun, *detail, *advice;
};
constexpr ReasonText kReasonTexts[Omissions::kReasons] = {
    {"skipped", "left out", "line", " above the data", "; --skip sets their number"},
    {"header", "left out", "header line", "", ""},
    {"repeated_header", "left out", "repeated header line", "", ""},
    {"comment", "left out", "comment line", "", "; --comments no reads comments as rows"},
    {"blank", "left out", "blank line", "", ""},
    {"empty_row", "left out", "line", " with only empty fields", "; --empty-rows stores such rows"},
    {"continued", "joined", "line", " to a quoted field of the line before",
     "; --quotes no reads quotes as text"},
    {"json_member", "left out", "JSON member", " outside --records", ""}};

}  // namespace

void Omissions::Add(Reason reason, uint64_t line, uint64_t count) {
  Tally& tally = tallies_[reason];
  if (tally.count == 0) tally.first = std::to_string(line);
  tally.count += count;
}

void Omissions::Merge(const Omissions& other, const std::string& path) {
  for (size_t i = 0; i < kReasons; ++i) {
    if (tallies_[i].count == 0)
      tallies_[i].first = absl::StrCat(path, ":", other.tallies_[i].first);
    tallies_[i].count += other.tallies_[i].count;
  }
}

std::vector<std::string> Omissions::Describe() const {
  std::vector<std::string> lines;
  for (size_t i = 0; i < kReasons; ++i) {
    const ReasonText& text = kReasonTexts[i];
    uint64_t count = tallies_[i].count;
    if (count == 0) continue;
    lines.push_back(absl::StrCat(text.verb, " ", count, " ", text.noun, count == 1 ? "" : "s",
                                 text.detail, count == 1 ? " (" : " (first: ", tallies_[i].first,
                                 ")", text.advice));
  }
  return lines;
}

std::string Omissions::Json() const {
  std::vector<std::string> members;
  for (size_t i = 0; i < kReasons; ++i) {
    if (tallies_[i].count > 0)
      members.push_back(absl::StrCat("\"", kReasonTexts[i].json, "\": ", tallies_[i].count));
  }
  return absl::StrCat("{", absl::StrJoin(members, ", "), "}");
}

}  // namespace kvd::files
