#include "proto/foundation/encoding/names.h"

#include <algorithm>
#include <clocale>
#include <cwctype>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd {
namespace {

// Null if it is not installed.
locale_t UnicodeLocale() {
  static locale_t locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  return locale;
}

// Requires: the text is UTF-8, and not empty.
wint_t TakeCodePoint(std::string_view* text) {
  wint_t code = static_cast<unsigned char>(text->front());
  const size_t bytes = code < 0x80 ? 1 : Utf8CharacterBytes(*text);
  if (bytes > 1) code &= 0x7fU >> bytes;
  for (char c : text->substr(1, bytes - 1)) code = code << 6 | (static_cast<wint_t>(c) & 0x3fU);
  text->remove_prefix(bytes);
  return code;
}

bool IsVisible(std::string_view text) {
  if (!IsUtf8(text)) return false;
  while (!text.empty()) {
    const wint_t code = TakeCodePoint(&text);
    // Controls, and the spaces and marks that look like others or change the direction of text.
    if (code < 0x20 || (code >= 0x7f && code <= 0xa0) || (code >= 0x2000 && code <= 0x200f) ||
        (code >= 0x2028 && code <= 0x202f) || (code >= 0x2060 && code <= 0x206f) || code == 0xfeff)
      return false;
  }
  return true;
}

}  // namespace

bool EqualsInAnyCase(std::string_view a, std::string_view b) {
  if (absl::EqualsIgnoreCase(ToAbsl(a), ToAbsl(b))) return true;
  if (std::ranges::all_of(a, absl::ascii_isascii) || !IsUtf8(a) || !IsUtf8(b) ||
      UnicodeLocale() == nullptr)
    return false;
  // Through the capital, so that both Greek sigmas match.
  auto take = [](std::string_view* text) {
    return towlower_l(towupper_l(TakeCodePoint(text), UnicodeLocale()), UnicodeLocale());
  };
  while (!a.empty() && !b.empty()) {
    if (take(&a) != take(&b)) return false;
  }
  return a.empty() && b.empty();
}

std::string Readable(std::string_view text, size_t bytes_max) {
  if (text.size() > bytes_max || !IsVisible(text)) return Printable(text, bytes_max);
  return absl::StrCat("\"", absl::StrReplaceAll(ToAbsl(text), {{"\\", "\\\\"}, {"\"", "\\\""}}),
                      "\"");
}

std::string ShellArgument(std::string_view text) {
  auto is_plain = [](char c) { return absl::ascii_isalnum(c) || absl::StrContains("_-=/.,:", c); };
  if (!text.empty() && std::ranges::all_of(text, is_plain)) return std::string(text);
  if (IsVisible(text))
    return absl::StrCat("'", absl::StrReplaceAll(ToAbsl(text), {{"'", R"('\'')"}}), "'");
  const std::string escaped = Printable(text, text.size());
  return absl::StrCat(
      "$'", absl::StrReplaceAll(escaped.substr(1, escaped.size() - 2), {{"'", "\\'"}}), "'");
}

}  // namespace kvd
