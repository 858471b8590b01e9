// Counts the values of a scan that were written after the types of their table were inferred, and
// that those types misread or omit. Also samples the ordered columns of text. Pure; used by one
// thread.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "mapreduce/sql/program/program.h"
#include "mapreduce/sql/values/figures.h"
#include "mapreduce/sql/values/json.h"

namespace kvd::sql {

class TypeDrift final : public JsonFieldObserver {
 public:
  // Both outlive it. `doubts`: see doubt_counters.h.
  TypeDrift(const ScanSource* source, std::map<std::string, int64_t>* doubts)
      : source_(*source), doubts_(*doubts) {}

  // `columns`: for each JSON field that is read, its index in the source. Both outlive their use.
  void EnterPart(const ScanPart* part, const std::vector<size_t>* columns);
  // A cell of CSV.
  void OnCell(const ScanColumn& column, std::string_view text);
  void OnField(size_t index, std::string_view text, bool is_string) override;
  void OnOtherField(std::string_view name) override;

 private:
  void CheckOrdered(const ScanColumn& column, std::string_view text);
  void Check(const ScanColumn& column, std::string_view text, bool is_text);
  void Count(std::string_view counter, std::string_view subject, size_t counters_max);

  const ScanSource& source_;
  std::map<std::string, int64_t>& doubts_;
  std::vector<FigureSample> samples_ = std::vector<FigureSample>(source_.columns.size());
  const ScanPart* part_ = nullptr;
  const std::vector<size_t>* columns_ = nullptr;
};

}  // namespace kvd::sql
