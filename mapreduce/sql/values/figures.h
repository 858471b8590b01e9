// Recognises texts that a person reads as a number or a time, whether or not a type accepts them.
// Pure and thread-safe.
#pragma once

#include <string_view>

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

}  // namespace kvd::sql
