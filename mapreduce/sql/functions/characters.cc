#include "mapreduce/sql/functions/characters.h"

#include <algorithm>
#include <clocale>
#include <cstring>
#include <cwctype>

#include "mapreduce/sql/functions/catalog.h"
#include "mapreduce/sql/values/scanner.h"

namespace kvd::sql {
namespace {

// Tracks the beginnings of words.
class CaseChooser {
 public:
  explicit CaseChooser(LetterCase letter_case) : letter_case_(letter_case) {}

  // Whether the next character becomes upper case.
  bool IsUpper(bool alphanumeric) {
    bool begins_word = !std::exchange(in_word_, alphanumeric);
    return letter_case_ == LetterCase::kUpper ||
           (letter_case_ == LetterCase::kCapitalized && begins_word);
  }

 private:
  LetterCase letter_case_;
  bool in_word_ = false;
};

Value ChangeAsciiCase(std::string_view text, CaseChooser chooser, Arena& arena) {
  char* changed = arena.Allocate(text.size());
  for (size_t i = 0; i < text.size(); ++i) {
    bool letter = IsAsciiLetter(text[i]);
    bool upper = chooser.IsUpper(letter || IsAsciiDigit(text[i]));
    changed[i] = static_cast<char>(ToAsciiLower(text[i]) - (letter && upper ? 32 : 0));
  }
  return Value::Bytes({changed, text.size()});
}

}  // namespace

int64_t CountCharacters(std::string_view text) {
  int64_t count = 0;
  for (; !text.empty(); ++count) TakeCharacter(&text);
  return count;
}

size_t PrefixBytes(std::string_view text, int64_t count) {
  std::string_view rest = text;
  for (; count > 0 && !rest.empty(); --count) TakeCharacter(&rest);
  return text.size() - rest.size();
}

size_t FindBytes(std::string_view text, std::string_view part, size_t from) {
  if (from + part.size() > text.size()) return std::string_view::npos;
  if (part.empty()) return from;
  const void* found = memmem(text.data() + from, text.size() - from, part.data(), part.size());
  if (found == nullptr) return std::string_view::npos;
  return static_cast<size_t>(static_cast<const char*>(found) - text.data());
}

uint32_t CodePoint(std::string_view character) {
  uint32_t code = static_cast<unsigned char>(character[0]);
  if (character.size() > 1) code &= 0x7fU >> character.size();
  for (char c : character.substr(1)) code = code << 6 | (static_cast<unsigned char>(c) & 0x3fU);
  return code;
}

void AppendCodePoint(uint32_t code, std::string* out) {
  int more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  uint32_t marker = more == 0 ? 0 : 0xff80U >> more;
  out->push_back(static_cast<char>(marker | code >> (6 * more)));
  while (more-- > 0) out->push_back(static_cast<char>(0x80 | (code >> (6 * more) & 0x3f)));
}

Value ChangeCase(std::string_view text, LetterCase letter_case, Context& context) {
  CaseChooser chooser(letter_case);
  if (std::all_of(text.begin(), text.end(), [](char c) { return (c & 0x80) == 0; })) {
    return ChangeAsciiCase(text, chooser, context.arena);
  }
  static locale_t locale = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  if (locale == nullptr) {
    return context.Fail(
        "cannot change the case of non-ASCII text: locale C.UTF-8 is not installed");
  }
  std::string changed;
  while (!text.empty() && changed.size() <= kTextBytesMax) {
    std::string_view character = TakeCharacter(&text);
    uint32_t code = CodePoint(character);
    bool valid = code < 0x80 || character.size() > 1;
    bool upper = chooser.IsUpper(valid && iswalnum_l(code, locale) != 0);
    if (valid) {
      AppendCodePoint(upper ? towupper_l(code, locale) : towlower_l(code, locale), &changed);
    } else {
      changed += character;
    }
  }
  return TextResult(changed, context);
}

}  // namespace kvd::sql
