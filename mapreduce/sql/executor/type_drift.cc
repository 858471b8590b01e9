#include "mapreduce/sql/executor/type_drift.h"

#include <algorithm>
#include <utility>

#include "absl/strings/ascii.h"
#include "mapreduce/interface/doubt_counters.h"
#include "mapreduce/sql/values/figures.h"
#include "mapreduce/sql/values/scanner.h"

namespace kvd::sql {
namespace {

// Omitted fields must leave counters for the columns.
constexpr size_t kOmittedFieldCountersMax = 16;
constexpr size_t kDriftCountersMax = 32;

// Whether a date discards a time other than midnight, or a timestamp an offset or a zone.
bool IsCutBy(Type type, std::string_view text) {
  constexpr size_t kShortestDateBytes = 8;
  text = TrimSpaces(text);
  const auto* time =
      std::find_if(text.begin() + std::min(text.size(), kShortestDateBytes), text.end(),
                   [](char c) { return c == ' ' || c == 'T' || c == 't'; });
  if (time == text.end()) return false;
  return std::any_of(time + 1, text.end(), [type](char c) {
    return type == Type::kDate ? c >= '1' && c <= '9'
                               : c == '+' || c == '-' || absl::ascii_isalpha(c);
  });
}

}  // namespace

void TypeDrift::EnterPart(const ScanPart* part, const std::vector<size_t>* columns) {
  part_ = part;
  columns_ = columns;
}

void TypeDrift::OnCell(const ScanColumn& column, std::string_view text) {
  const bool like_number = !text.empty() && (absl::ascii_isdigit(text[0]) || text[0] == '-');
  Check(column, text, !like_number);
}

void TypeDrift::OnField(size_t index, std::string_view text, bool is_string) {
  Check(source_.columns[(*columns_)[index]], text, is_string);
}

void TypeDrift::OnOtherField(std::string_view name) {
  if (source_.reports_fields && std::ranges::find(part_->fields, name) == part_->fields.end())
    Count(mapreduce::kOmittedFields, name, kOmittedFieldCountersMax);
}

void TypeDrift::CheckOrdered(const ScanColumn& column, std::string_view text) {
  FigureSample& sample = samples_[static_cast<size_t>(&column - source_.columns.data())];
  sample.Add(text);
  const auto [figures, words] = sample.Take();
  if (figures > 0) doubts_[mapreduce::DoubtCounter(mapreduce::kFigures, column.name)] += figures;
  if (words > 0) doubts_[mapreduce::DoubtCounter(mapreduce::kPlainTexts, column.name)] += words;
}

void TypeDrift::Check(const ScanColumn& column, std::string_view text, bool is_text) {
  using enum ScanColumn::Doubt;
  const bool has_room = doubts_.size() < kDriftCountersMax;
  if ((column.doubt == kOrdered || column.doubt == kOrderedText) && has_room)
    CheckOrdered(column, text);
  if ((column.doubt == kText || column.doubt == kOrderedText) && !is_text)
    Count(mapreduce::kUntypedValues, column.name, kDriftCountersMax);
  if (column.doubt == ScanColumn::Doubt::kCut && IsCutBy(column.type, text))
    Count(mapreduce::kCutValues, column.name, kDriftCountersMax);
}

void TypeDrift::Count(std::string_view counter, std::string_view subject, size_t counters_max) {
  std::string name = mapreduce::DoubtCounter(counter, subject);
  if (doubts_.size() < counters_max || doubts_.contains(name)) ++doubts_[std::move(name)];
}

}  // namespace kvd::sql
