// Helpers for reading and writing the text forms of values. Pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "mapreduce/sql/values/context.h"

namespace kvd::sql {

inline bool IsAsciiDigit(char c) { return c >= '0' && c <= '9'; }
inline bool IsAsciiSpace(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }
inline char ToAsciiLower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c; }
inline bool IsAsciiLetter(char c) { return ToAsciiLower(c) >= 'a' && ToAsciiLower(c) <= 'z'; }

inline std::string AsciiLowered(std::string_view text) {
  std::string lowered(text);
  for (char& c : lowered) c = ToAsciiLower(c);
  return lowered;
}

inline std::string_view TrimSpaces(std::string_view text) {
  while (!text.empty() && IsAsciiSpace(text.front())) text.remove_prefix(1);
  while (!text.empty() && IsAsciiSpace(text.back())) text.remove_suffix(1);
  return text;
}

// The value of a string of digits, or 10^18 if it is larger.
inline int64_t DigitsValue(std::string_view digits) {
  uint64_t number = 0;
  for (char c : digits) {
    number = std::min<uint64_t>(number * 10 + static_cast<uint64_t>(c - '0'), 1000000000000000000);
  }
  return static_cast<int64_t>(number);
}

// Removes tokens from the front of a text.
struct Scanner {
  bool done() const { return rest.empty(); }
  // The next byte, or 0 at the end.
  char peek() const { return rest.empty() ? '\0' : rest.front(); }

  bool Take(char c) {
    if (rest.empty() || rest.front() != c) return false;
    rest.remove_prefix(1);
    return true;
  }
  // Takes an optional sign. Returns whether it is a minus.
  bool TakeMinus() { return !Take('+') && Take('-'); }
  template <class Predicate>
  std::string_view TakeWhile(Predicate matches, size_t bytes_max = std::string_view::npos) {
    size_t bytes = 0;
    while (bytes < rest.size() && bytes < bytes_max && matches(rest[bytes])) ++bytes;
    std::string_view taken(rest.data(), bytes);
    rest.remove_prefix(bytes);
    return taken;
  }
  std::string_view TakeDigits(size_t digits_max = std::string_view::npos) {
    return TakeWhile([](char c) { return IsAsciiDigit(c); }, digits_max);
  }
  // Returns whether there were any.
  bool SkipSpaces() {
    return !TakeWhile([](char c) { return IsAsciiSpace(c); }).empty();
  }

  std::string_view rest;
};

// With leading zeros up to `width` digits.
void AppendPadded(uint64_t number, int width, std::string* out);

// Fails the context because `text` is not a text form of the type named `type`.
Value FailSyntax(std::string_view type, std::string_view text, Context& context);
// Whether a text or jsonb value may have this size. Otherwise fails the context.
bool CheckTextBytes(size_t bytes, Context& context);

}  // namespace kvd::sql
