// Reads the fields of the rows of CSV in one value, without copying them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>

#include "mapreduce/sql/values/arena.h"
#include "proto/foundation/encoding/byte_search.h"

namespace kvd::sql {

class CsvCursor {
 public:
  CsvCursor(std::string_view text, char delimiter)
      : at_(text.data()), end_(text.data() + text.size()), delimiter_(delimiter) {}

  bool has_field() const { return has_field_; }
  bool malformed() const { return malformed_; }
  bool quoted() const { return quoted_; }

  [[gnu::always_inline]] std::string_view TakeField(Arena& arena) {
    quoted_ = at_ != end_ && *at_ == '"';
    const char* begin = at_;
    std::string_view field;
    if (quoted_) {
      field = TakeQuoted(arena);
      if (at_ != end_ && *at_ == '\r') ++at_;
    } else {
      at_ = EndOfField();
      field = {begin, static_cast<size_t>(at_ - begin)};
    }
    has_field_ = at_ != end_ && *at_ == delimiter_;
    if (has_field_) {
      ++at_;
    } else if (quoted_) {
      malformed_ |= at_ != end_ && *at_ != '\n';
    } else if (field.ends_with('\r')) {
      field.remove_suffix(1);
    }
    return field;
  }

  // Takes the field if it is a plain number of up to 18 characters. This is the common case of
  // ParseValue, without a separate pass to find the field's end.
  bool TakeSmallNumber(bool fraction, Value* out) {
    constexpr ptrdiff_t kCharactersMax = 18;
    bool negative = at_ != end_ && *at_ == '-';
    const char *first = at_ + (negative ? 1 : 0), *at = first, *point = nullptr;
    uint64_t digits = 0;
    for (; at != end_ && *at != delimiter_; ++at) {
      if (auto digit = static_cast<unsigned char>(*at - '0'); digit < 10) {
        digits = digits * 10 + digit;
      } else if (*at == '.' && fraction && point == nullptr && at != first) {
        point = at;
      } else {
        return false;
      }
    }
    if (at == first || at - first > kCharactersMax || delimiter_ == '-') return false;
    out->integer = negative ? -static_cast<int64_t>(digits) : static_cast<int64_t>(digits);
    out->size = 0;
    out->scale = static_cast<int16_t>(point == nullptr ? 0 : at - point - 1);
    out->form = Value::Form::kInline;
    has_field_ = at != end_;
    at_ = has_field_ ? at + 1 : at;
    return true;
  }

  // Skips the rest of the row, and returns the number of its fields.
  size_t SkipRow(Arena& arena) {
    if (!has_field_) return 0;
    size_t fields = 1, specials = 0;
    const char* at = at_;
    for (; HasWord(at); at += ByteWord::kBytes) {
      const ByteWord word(at);
      fields += ByteWord::Count(word.Equal(delimiter_));
      specials |= word.Equal('"') | word.Equal('\n');
    }
    for (; at != end_; ++at) {
      fields += *at == delimiter_ ? 1 : 0;
      specials |= static_cast<size_t>(*at == '"') | static_cast<size_t>(*at == '\n');
    }
    if (specials == 0) {
      at_ = end_;
      return fields;
    }
    for (fields = 0; has_field_; ++fields) TakeField(arena);
    return fields;
  }

  // After SkipRow. False: there is no further row.
  bool NextRow() {
    while (at_ != end_ && (*at_ == '\n' || *at_ == '\r')) ++at_;
    has_field_ = true;
    return at_ != end_ && !malformed_;
  }

 private:
  bool HasWord(const char* at) const { return static_cast<size_t>(end_ - at) >= ByteWord::kBytes; }

  // Of a field without quotes.
  [[gnu::always_inline]] const char* EndOfField() const {
    const char* at = at_;
    for (; HasWord(at); at += ByteWord::kBytes) {
      const ByteWord word(at);
      if (uint64_t ends = word.Equal(delimiter_) | word.Equal('\n'))
        return at + ByteWord::First(ends);
    }
    while (at != end_ && *at != delimiter_ && *at != '\n') ++at;
    return at;
  }

  [[gnu::noinline]] std::string_view TakeQuoted(Arena& arena) {
    const char* begin = ++at_;
    size_t doubled = 0;
    for (; (at_ = std::find(at_, end_, '"')) != end_; at_ += 2, ++doubled) {
      if (at_ + 1 == end_ || at_[1] != '"') break;
    }
    std::string_view inner(begin, at_ - begin);
    malformed_ |= at_ == end_;
    if (at_ != end_) ++at_;
    if (doubled == 0) return inner;
    char* copy = arena.Allocate(inner.size() - doubled);
    for (size_t from = 0, to = 0; from < inner.size(); from += inner[from] == '"' ? 2 : 1)
      copy[to++] = inner[from];
    return {copy, inner.size() - doubled};
  }

  const char* at_;
  const char* const end_;
  const char delimiter_;
  bool has_field_ = true;
  bool quoted_ = false;
  bool malformed_ = false;
};

}  // namespace kvd::sql
