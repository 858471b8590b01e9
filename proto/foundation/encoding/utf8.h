// What of some bytes is UTF-8, as fields of text have to be. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace kvd {

// Length of the character that `bytes` begin with; 0: they begin with none.
size_t Utf8CharacterBytes(std::string_view bytes);
bool IsUtf8(std::string_view bytes);
// For people: each byte that belongs to no character becomes \xNN, the rest stays.
std::string ToUtf8(std::string_view bytes);
// The longest prefix of at most `bytes_max` bytes that does not end inside a character.
std::string CutUtf8(std::string_view text, size_t bytes_max);

}  // namespace kvd
