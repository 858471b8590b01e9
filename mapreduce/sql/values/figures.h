// Recognises texts that a person reads as a number or a time, whether or not a type accepts them.
// Pure; an object is used by one thread.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace kvd::sql {

enum class Figure {
  kNone,
  kNumber,  // with any sign, currency, separators or short unit: +1.5, (1.200,50 EUR), <5, 12 kg
  kTime,    // a date, a period or a time of day: 3.1.2024, Mar 3 2024, 2024-Q1, 10:30 pm CET
};

Figure FigureOf(std::string_view text);

// Detects a column of codes, such as postcodes: digits of one width, which text orders correctly.
class CodeWidth {
 public:
  // Requires: the text is not empty.
  void Add(std::string_view text) {
    if (width_ == 0) width_ = text.size();
    holds_ = holds_ && text.size() == width_ && text.find_first_not_of("0123456789") == text.npos;
  }
  bool holds() const { return holds_; }

 private:
  size_t width_ = 0;
  bool holds_ = true;
};

// Counts the first values of a column that is ordered as text. Codes, periods such as 2024-03 and
// times of day count only if other values follow, because text orders those of one width correctly.
class FigureSample {
 public:
  struct Counts {
    int64_t figures = 0;
    int64_t words = 0;  // the first one may mark missing values, and counts only once
  };

  void Add(std::string_view text);
  // The counts since the last call.
  Counts Take() { return std::exchange(counts_, {}); }

 private:
  size_t values_ = 0;
  size_t width_ = 0;    // of all values so far, if text orders them correctly; else 0
  int64_t sorted_ = 0;  // those values
  std::string first_word_;
  Counts counts_;
};

}  // namespace kvd::sql
