// The functions of text, other than pattern matching.
#include <openssl/evp.h>

#include <algorithm>
#include <unordered_map>

#include "mapreduce/sql/functions/catalog.h"
#include "mapreduce/sql/functions/characters.h"
#include "mapreduce/sql/values/scanner.h"

namespace kvd::sql {
namespace {

constexpr size_t kNotFound = std::string_view::npos;

// Skips NULLs.
Value JoinTexts(std::span<const Value> parts, std::string_view separator, Context& context) {
  size_t bytes = 0;
  for (const Value& part : parts) {
    if (!part.is_null()) bytes += separator.size() + part.bytes().size();
  }
  bytes -= std::min(bytes, separator.size());
  if (!CheckTextBytes(bytes, context)) return {};
  char* joined = context.arena.Allocate(bytes);
  char* next = joined;
  std::string_view before;
  for (const Value& part : parts) {
    if (part.is_null()) continue;
    next = std::copy(before.begin(), before.end(), next);
    next = std::copy_n(part.data, part.size, next);
    before = separator;
  }
  return Value::Bytes({joined, bytes});
}

Value Concatenate(Call& call) { return JoinTexts(call.arguments, "", call.context); }

Value ConcatenateWithSeparator(Call& call) {
  if (call[0].is_null()) return {};
  return JoinTexts(call.arguments.subspan(1), call[0].bytes(), call.context);
}

Value Substring(Call& call) {
  std::string_view text = call[0].bytes();
  int64_t start = call[1].integer;
  if (start > 1) text.remove_prefix(PrefixBytes(text, start - 1));
  if (call.arguments.size() == 2) return Value::Bytes(text);
  int64_t count = call[2].integer;
  if (count < 0) return call.context.Fail("negative substring length not allowed");
  if (start < 1) count = std::max<int64_t>(count + start, 1) - 1;
  return Value::Bytes(text.substr(0, PrefixBytes(text, count)));
}

Value LeftPart(Call& call) {
  std::string_view text = call[0].bytes();
  int64_t count = call[1].integer < 0 ? CountCharacters(text) + call[1].integer : call[1].integer;
  return Value::Bytes(text.substr(0, PrefixBytes(text, count)));
}

Value RightPart(Call& call) {
  std::string_view text = call[0].bytes();
  int64_t count = std::max(call[1].integer, -INT64_MAX);
  return Value::Bytes(
      text.substr(PrefixBytes(text, count < 0 ? -count : CountCharacters(text) - count)));
}

// Maps each character of `from` to the one at its position in `to`, or to nothing.
struct CharacterMap {
  CharacterMap(std::string_view from, std::string_view to) {
    while (!from.empty()) {
      std::string_view replacement = to.empty() ? to : TakeCharacter(&to);
      replacements.emplace(TakeCharacter(&from), replacement);
    }
  }

  std::unordered_map<std::string_view, std::string_view> replacements;
};

template <bool kLeading, bool kTrailing>
Value TrimCharacters(Call& call) {
  std::string_view text = call[0].bytes();
  size_t begin = text.size();  // of the first character that is not in the set
  size_t end = 0;              // of the last one
  if (call.arguments.size() == 1) {
    begin = std::min(text.find_first_not_of(' '), begin);
    end = text.find_last_not_of(' ') + 1;
  } else {
    const auto& set = Prepared<CharacterMap>(call, call[1].bytes()).replacements;
    for (std::string_view rest = text; !rest.empty();) {
      size_t position = text.size() - rest.size();
      if (set.contains(TakeCharacter(&rest))) continue;
      begin = std::min(begin, position);
      end = text.size() - rest.size();
    }
  }
  if (kTrailing) text = text.substr(0, end);
  if (kLeading) text.remove_prefix(std::min(begin, text.size()));
  return Value::Bytes(text);
}

Value Translate(Call& call) {
  const auto& map = Prepared<CharacterMap>(call, call[1].bytes(), call[2].bytes()).replacements;
  std::string result;
  for (std::string_view rest = call[0].bytes(); !rest.empty() && result.size() <= kTextBytesMax;) {
    std::string_view character = TakeCharacter(&rest);
    auto found = map.find(character);
    result += found == map.end() ? character : found->second;
  }
  return TextResult(result, call.context);
}

Value PositionOfText(Call& call) {
  size_t found = FindBytes(call[0].bytes(), call[1].bytes());
  if (found == kNotFound) return Value::Integer(0);
  return Value::Integer(CountCharacters(call[0].bytes().substr(0, found)) + 1);
}

// Without overlaps. Requires: `part` is not empty.
size_t CountOccurrences(std::string_view text, std::string_view part) {
  size_t count = 0;
  for (size_t at = FindBytes(text, part); at != kNotFound;
       at = FindBytes(text, part, at + part.size())) {
    ++count;
  }
  return count;
}

Value ReplaceText(Call& call) {
  std::string_view text = call[0].bytes();
  std::string_view from = call[1].bytes();
  std::string_view to = call[2].bytes();
  size_t count = from.empty() ? 0 : CountOccurrences(text, from);
  if (count == 0) return call[0];
  size_t bytes = text.size() - count * from.size() + count * to.size();
  if (!CheckTextBytes(bytes, call.context)) return {};
  char* result = call.context.arena.Allocate(bytes);
  char* next = result;
  for (; count > 0; --count) {
    size_t at = FindBytes(text, from);
    next = std::copy(to.begin(), to.end(), std::copy_n(text.begin(), at, next));
    text.remove_prefix(at + from.size());
  }
  std::copy(text.begin(), text.end(), next);
  return Value::Bytes({result, bytes});
}

Value SplitPart(Call& call) {
  std::string_view text = call[0].bytes();
  std::string_view delimiter = call[1].bytes();
  int64_t field = call[2].integer;
  if (field == 0) return call.context.Fail("field position must not be zero");
  if (delimiter.empty()) return field == 1 || field == -1 ? call[0] : Value::Bytes("");
  if (field < 0) field += static_cast<int64_t>(CountOccurrences(text, delimiter)) + 2;
  size_t end = FindBytes(text, delimiter);
  for (; field > 1 && end != kNotFound; --field) {
    text.remove_prefix(end + delimiter.size());
    end = FindBytes(text, delimiter);
  }
  return Value::Bytes(field == 1 ? text.substr(0, end) : "");
}

// Fills `bytes` bytes with repetitions of `unit`. Returns the end.
char* WriteRepeated(std::string_view unit, size_t bytes, char* out) {
  for (char* end = out + bytes; out != end;) out += unit.copy(out, static_cast<size_t>(end - out));
  return out;
}

// Any larger count of characters or repetitions is also over the limit, and could overflow.
int64_t BoundedCount(int64_t count) { return std::clamp<int64_t>(count, 0, INT32_MAX); }

template <bool kLeading>
Value PadText(Call& call) {
  std::string_view text = call[0].bytes().substr(0, PrefixBytes(call[0].bytes(), call[1].integer));
  std::string_view fill = TextOr(call, 2, " ");
  int64_t missing = BoundedCount(call[1].integer) - CountCharacters(text);
  int64_t period = CountCharacters(fill);
  if (missing == 0 || period == 0) return Value::Bytes(text);
  size_t padding =
      static_cast<size_t>(missing / period) * fill.size() + PrefixBytes(fill, missing % period);
  if (!CheckTextBytes(padding + text.size(), call.context)) return {};
  char* result = call.context.arena.Allocate(padding + text.size());
  WriteRepeated(fill, padding, kLeading ? result : result + text.size());
  std::copy(text.begin(), text.end(), kLeading ? result + padding : result);
  return Value::Bytes({result, padding + text.size()});
}

Value RepeatText(Call& call) {
  size_t bytes = call[0].bytes().size() * static_cast<size_t>(BoundedCount(call[1].integer));
  if (!CheckTextBytes(bytes, call.context)) return {};
  char* result = call.context.arena.Allocate(bytes);
  return Value::Bytes({result, WriteRepeated(call[0].bytes(), bytes, result)});
}

Value ReverseText(Call& call) {
  std::string_view rest = call[0].bytes();
  char* result = call.context.arena.Allocate(rest.size());
  while (!rest.empty()) {
    std::string_view character = TakeCharacter(&rest);
    character.copy(result + rest.size(), character.size());
  }
  return Value::Bytes({result, call[0].bytes().size()});
}

Value FirstCodePoint(Call& call) {
  std::string_view text = call[0].bytes();
  return Value::Integer(text.empty() ? 0 : CodePoint(TakeCharacter(&text)));
}

Value CharacterOfCode(Call& call) {
  int64_t code = call[0].integer;
  if (code == 0) return call.context.Fail("null character not permitted");
  if (code < 0) return call.context.Fail("character number must be positive");
  if (code > 0x10ffff || (code >= 0xd800 && code < 0xe000)) {
    return call.context.Fail(std::string("requested character ") +
                             (code > 0x10ffff ? "too large" : "not valid") +
                             " for encoding: " + std::to_string(code));
  }
  std::string character;
  AppendCodePoint(static_cast<uint32_t>(code), &character);
  return call.context.arena.Copy(character);
}

Value Md5Digest(Call& call) {
  unsigned char digest[16];
  if (EVP_Digest(call[0].data, call[0].bytes().size(), digest, nullptr, EVP_md5(), nullptr) != 1) {
    return call.context.Fail("could not compute MD5 hash: OpenSSL does not provide it");
  }
  char* hex = call.context.arena.Allocate(32);
  for (size_t i = 0; i < 32; ++i) {
    hex[i] = "0123456789abcdef"[i % 2 == 0 ? digest[i / 2] >> 4 : digest[i / 2] & 15];
  }
  return Value::Bytes({hex, 32});
}

template <LetterCase kCase>
Value InCase(Call& call) {
  return ChangeCase(call[0].bytes(), kCase, call.context);
}

void MakeVariadicAndNotStrict(Function& function) {
  function.strict = false;
  function.variadic = true;
}

}  // namespace

void AddTextFunctions(FunctionCatalog& catalog) {
  using enum Type;
  catalog.Add("||", {kText, kText}, kText, Concatenate);
  MakeVariadicAndNotStrict(catalog.Add("concat", {kText}, kText, Concatenate));
  MakeVariadicAndNotStrict(
      catalog.Add("concat_ws", {kText, kText}, kText, ConcatenateWithSeparator));
  for (std::string_view name : {"length", "char_length", "character_length"}) {
    catalog.Add(name, {kText}, kBigint,
                [](Call& c) { return Value::Integer(CountCharacters(c[0].bytes())); });
  }
  catalog.Add("octet_length", {kText}, kBigint, [](Call& c) { return Value::Integer(c[0].size); });
  catalog.Add("lower", {kText}, kText, InCase<LetterCase::kLower>);
  catalog.Add("upper", {kText}, kText, InCase<LetterCase::kUpper>);
  catalog.Add("initcap", {kText}, kText, InCase<LetterCase::kCapitalized>);
  catalog.AddOptional("substr", {kText, kBigint, kBigint}, 2, kText, Substring);
  catalog.AddAlias("substring", "substr");
  catalog.Add("left", {kText, kBigint}, kText, LeftPart);
  catalog.Add("right", {kText, kBigint}, kText, RightPart);
  catalog.AddOptional("btrim", {kText, kText}, 1, kText, TrimCharacters<true, true>);
  catalog.AddOptional("ltrim", {kText, kText}, 1, kText, TrimCharacters<true, false>);
  catalog.AddOptional("rtrim", {kText, kText}, 1, kText, TrimCharacters<false, true>);
  catalog.Add("strpos", {kText, kText}, kBigint, PositionOfText);
  catalog.AddAlias("position", "strpos");
  catalog.Add("replace", {kText, kText, kText}, kText, ReplaceText);
  catalog.Add("split_part", {kText, kText, kBigint}, kText, SplitPart);
  catalog.Add("starts_with", {kText, kText}, kBoolean,
              [](Call& c) { return Value::Boolean(c[0].bytes().starts_with(c[1].bytes())); });
  catalog.AddOptional("lpad", {kText, kBigint, kText}, 2, kText, PadText<true>);
  catalog.AddOptional("rpad", {kText, kBigint, kText}, 2, kText, PadText<false>);
  catalog.Add("repeat", {kText, kBigint}, kText, RepeatText);
  catalog.Add("reverse", {kText}, kText, ReverseText);
  catalog.Add("translate", {kText, kText, kText}, kText, Translate);
  catalog.Add("ascii", {kText}, kBigint, FirstCodePoint);
  catalog.Add("chr", {kBigint}, kText, CharacterOfCode);
  catalog.Add("md5", {kText}, kText, Md5Digest);
}

}  // namespace kvd::sql
