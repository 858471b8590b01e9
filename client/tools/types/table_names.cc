#include "client/tools/types/table_names.h"

#include <algorithm>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/table_descriptor.h"

namespace kvd::tables {
namespace {

constexpr size_t kNamePartsMax = 2;

// The keywords of PostgreSQL 15 that cannot name a table without quotes.
constexpr char kReservedWords[] =
    " all analyse analyze and any array as asc asymmetric authorization binary both case cast check"
    " collate collation column concurrently constraint create cross current_catalog current_date"
    " current_role current_schema current_time current_timestamp current_user default deferrable"
    " desc distinct do else end except false fetch for foreign freeze from full grant group having"
    " ilike in initially inner intersect into is isnull join lateral leading left like limit"
    " localtime localtimestamp natural not notnull null offset on only or order outer overlaps"
    " placing primary references returning right select session_user similar some symmetric table"
    " tablesample then to trailing true union unique user using variadic verbose when where window"
    " with ";

bool IsWordCharacter(char c) {
  return absl::ascii_isalnum(c) || c == '_' || !absl::ascii_isascii(c);
}

bool IsWord(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, IsWordCharacter);
}

std::string QuotedWith(const std::string& quote, std::string_view text) {
  return absl::StrCat(quote, absl::StrReplaceAll(ToAbsl(text), {{quote, quote + quote}}), quote);
}

// Consumes an identifier, with or without quotes.
std::optional<std::string> TakeIdentifier(std::string_view* text) {
  std::string name;
  if (!text->starts_with('"')) {
    name.assign(text->begin(), std::ranges::find_if_not(*text, IsWordCharacter));
    text->remove_prefix(name.size());
    if (name.empty() || absl::ascii_isdigit(name[0])) return std::nullopt;
    return absl::AsciiStrToLower(name);
  }
  for (bool first = true; text->starts_with('"'); first = false) {
    size_t end = text->find('"', 1);
    if (end == text->npos) return std::nullopt;
    name.append(first ? "" : "\"").append(text->substr(1, end - 1));
    text->remove_prefix(end + 1);
  }
  if (name.empty()) return std::nullopt;
  return name;
}

}  // namespace

std::optional<std::string> PrefixOfSqlName(std::string_view name) {
  std::string prefix;
  while (true) {
    std::optional<std::string> part = TakeIdentifier(&name);
    if (!part) return std::nullopt;
    prefix += *part;
    if (IsWordCharacter(prefix.back())) prefix += '/';
    if (name.empty()) return prefix;
    if (!name.starts_with('.')) return std::nullopt;
    name.remove_prefix(1);
  }
}

std::string SqlNameOfPrefix(std::string_view prefix) {
  std::vector<std::string> parts = absl::StrSplit(ToAbsl(prefix), '/');
  bool dotted = parts.back().empty() && parts.size() > 1 && parts.size() <= kNamePartsMax + 1;
  parts.pop_back();
  for (std::string& part : parts) {
    dotted = dotted && IsWord(part) && absl::ascii_isascii(part.back()) &&
             part.size() <= kSqlNameBytesMax;
    if (!dotted) break;
    if (absl::ascii_isdigit(part[0]) || std::ranges::any_of(part, absl::ascii_isupper) ||
        absl::StrContains(kReservedWords, absl::StrCat(" ", part, " ")))
      part = QuotedWith("\"", part);
  }
  if (dotted) return absl::StrJoin(parts, ".");
  if (!prefix.empty() && prefix.size() <= kSqlNameBytesMax && !IsWordCharacter(prefix.back()))
    return QuotedWith("\"", prefix);
  return absl::StrCat("table_at(", QuotedWith("'", prefix), ")");
}

}  // namespace kvd::tables
