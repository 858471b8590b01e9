// The characters of UTF-8 text. A byte that is not part of a valid character counts as one. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "mapreduce/sql/values/context.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::sql {

// Requires: not empty.
inline size_t FirstCharacterBytes(std::string_view text) {
  if (static_cast<unsigned char>(text[0]) < 0x80) return 1;
  return std::max<size_t>(Utf8CharacterBytes(text), 1);
}
// Removes the first character and returns it. Requires: not empty.
inline std::string_view TakeCharacter(std::string_view* text) {
  std::string_view character(text->data(), FirstCharacterBytes(*text));
  text->remove_prefix(character.size());
  return character;
}

int64_t CountCharacters(std::string_view text);
// The size of the first `count` characters, or of all if there are fewer. 0 if `count` is negative.
size_t PrefixBytes(std::string_view text, int64_t count);
// Like string_view::find, but in linear time.
size_t FindBytes(std::string_view text, std::string_view part, size_t from = 0);

// Of one character. An invalid byte is its own code point.
uint32_t CodePoint(std::string_view character);
void AppendCodePoint(uint32_t code, std::string* out);

enum class LetterCase : uint8_t { kLower, kUpper, kCapitalized };

// Maps single characters, as the C library does in the locale C.UTF-8. Fails the context if the
// result is too long, or if the text is not ASCII and that locale is not installed.
Value ChangeCase(std::string_view text, LetterCase letter_case, Context& context);

}  // namespace kvd::sql
