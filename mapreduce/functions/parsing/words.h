// What a word is: letters, digits and marks, as many as stand together, and single apostrophes,
// straight or typographic, between them. Bytes that are no UTF-8 count as letters. Of ASCII text
// the words are what
//
//   LC_ALL=C grep -oE "[A-Za-z0-9]+('[A-Za-z0-9]+)*"
//
// prints. Pure.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace kvd::mapreduce {

// Letters and digits of ASCII.
inline constexpr std::array<bool, 256> kWordByte = [] {
  std::array<bool, 256> table{};
  for (unsigned c = 0; c < 0x80; ++c) {
    table[c] = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
  }
  return table;
}();

// A character that does not begin with a byte of ASCII.
enum class WideKind { kWord, kApostrophe, kSeparator };
struct WideCharacter {
  size_t size = 0;
  WideKind kind = WideKind::kWord;
};
// Requires: at < end, *at >= 0x80.
WideCharacter ReadWide(const uint8_t* at, const uint8_t* end);

bool IsValidUtf8(std::string_view text);

// Whether a character of words begins there.
inline bool BeginsWord(const uint8_t* at, const uint8_t* end) {
  if (at == end) return false;
  return *at < 0x80 ? kWordByte[*at] : ReadWide(at, end).kind == WideKind::kWord;
}

// The end of the word that begins at `at`.
inline const uint8_t* WordEnd(const uint8_t* at, const uint8_t* end) {
  while (true) {
    while (at < end && kWordByte[*at]) ++at;
    if (at == end || (*at < 0x80 && *at != '\'')) return at;
    WideCharacter next{1, WideKind::kApostrophe};
    if (*at >= 0x80) next = ReadWide(at, end);
    if (next.kind == WideKind::kSeparator) return at;
    if (next.kind == WideKind::kApostrophe && !BeginsWord(at + next.size, end)) return at;
    at += next.size;
  }
}

// Calls `each` with every word of `text`, until it gives false.
template <class Each>
bool ForEachWord(std::string_view text, Each each) {
  const auto* at = reinterpret_cast<const uint8_t*>(text.data());
  const uint8_t* end = at + text.size();
  while (true) {
    while (at < end && !kWordByte[*at] && *at < 0x80) ++at;
    if (at == end) return true;
    if (*at >= 0x80) {
      WideCharacter next = ReadWide(at, end);
      if (next.kind != WideKind::kWord) {
        at += next.size;
        continue;
      }
    }
    const uint8_t* begin = at;
    at = WordEnd(at, end);
    std::string_view word(reinterpret_cast<const char*>(begin), static_cast<size_t>(at - begin));
    if (!each(word)) return false;
  }
}

inline char Lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c | 0x20) : c; }

}  // namespace kvd::mapreduce
