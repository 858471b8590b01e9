#include "client/tools/types/cell_rules.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/csv.h"
#include "proto/foundation/encoding/names.h"

namespace kvd::tables {
namespace {

constexpr std::string_view kReaderOptions[] = {"--trim",     "--quotes",   "--backslashes",
                                               "--comments", "--encoding", "--records"};

using Flags = std::vector<std::pair<std::string, std::string>>;

Flags FlagsOf(std::string_view encoded) {
  const std::vector<std::string> row = SplitCsv(encoded).value_or(std::vector<std::string>());
  Flags flags;
  for (size_t at = 0; at + 1 < row.size(); at += 2) {
    const std::string& value = row[at + 1];
    const size_t equals = value.starts_with('\0') ? value.find('=') : value.npos;
    flags.push_back(equals == value.npos
                        ? std::pair(row[at], value)
                        : std::pair(value.substr(1, equals - 1), value.substr(equals + 1)));
  }
  return flags;
}

// False if the option or its value is not valid.
bool SetRule(const std::string& option, const std::string& value, CellRules* rules) {
  if (option == "--null") {
    rules->nulls.push_back(value);
  } else if (option == "--null-in") {
    rules->column_nulls.push_back(value);
  } else if (option == "--key") {
    rules->key = SplitCsv(value).value_or(std::vector{value});
  } else if (std::ranges::count(kReaderOptions, option) != 0) {
    rules->reader[option] = value;
  } else if (option == "--quoted-nulls" && (value == "yes" || value == "no")) {
    rules->quoted_nulls = value == "yes";
  } else if (option == "--decimal-mark" && (value == "," || value == ".")) {
    rules->decimal_mark = value[0];
  } else if (auto format = TimeFormat::Parse(value); option == "--date-format" && format.ok()) {
    rules->time_formats.push_back(*std::move(format));
  } else {
    return false;
  }
  return true;
}

}  // namespace

std::string EncodeRules(const CellRules& rules) {
  std::vector<std::string> row;
  for (const std::string& text : rules.nulls) row.insert(row.end(), {"--null", text});
  if (rules.quoted_nulls)
    row.insert(row.end(), {"--quoted-nulls", *rules.quoted_nulls ? "yes" : "no"});
  if (rules.decimal_mark)
    row.insert(row.end(), {"--decimal-mark", std::string(1, *rules.decimal_mark)});
  for (const TimeFormat& format : rules.time_formats)
    row.insert(row.end(), {"--date-format", format.text()});
  Flags later(rules.reader.begin(), rules.reader.end());
  for (const std::string& rule : rules.column_nulls) later.emplace_back("--null-in", rule);
  if (!rules.key.empty()) later.emplace_back("--key", JoinCsv(rules.key));
  for (const auto& [option, value] : later)
    row.insert(row.end(), {"--null", absl::StrCat(std::string(1, '\0'), option, "=", value)});
  return JoinCsv(row);
}

absl::StatusOr<CellRules> DecodeRules(std::string_view encoded) {
  CellRules rules;
  if (encoded.empty()) return rules;
  const auto row = SplitCsv(encoded);
  bool valid = row && row->size() % 2 == 0;
  for (const auto& [option, value] : FlagsOf(encoded))
    valid = valid && SetRule(option, value, &rules);
  if (valid) return rules;
  return absl::FailedPreconditionError(absl::StrCat(
      "this version cannot read the table's import options ", Printable(encoded, 200)));
}

bool ConvertAlike(std::string_view a, std::string_view b) {
  auto conversions = [](std::string_view encoded) {
    Flags flags = FlagsOf(encoded);
    std::erase_if(flags, [](const auto& flag) {
      return flag.first == "--key" || std::ranges::count(kReaderOptions, flag.first) != 0;
    });
    return flags;
  };
  return conversions(a) == conversions(b);
}

std::string DescribeRules(std::string_view encoded) {
  std::string flags;
  for (const auto& [option, value] : FlagsOf(encoded))
    absl::StrAppend(&flags, flags.empty() ? "" : " ", option, " ", Readable(value));
  return flags;
}

std::vector<std::string> CellRules::NullsOf(std::string_view column) const {
  std::vector<std::string> markers;
  for (const std::string& rule : column_nulls) {
    // Both the name and the marker may contain the sign.
    for (size_t at = rule.find('='); at != rule.npos; at = rule.find('=', at + 1)) {
      if (EqualsInAnyCase(rule.substr(0, at), column)) markers.push_back(rule.substr(at + 1));
    }
  }
  return markers;
}

std::vector<std::string> ImportRules::UnmatchedNulls(
    const std::vector<std::string>& columns) const {
  std::vector<std::string> unmatched;
  for (const std::string& rule : all.column_nulls) {
    const CellRules one{.column_nulls = {rule}};
    auto matches = [&one](const std::string& column) { return !one.NullsOf(column).empty(); };
    if (std::ranges::count(inherited.column_nulls, rule) == 0 &&
        std::ranges::none_of(columns, matches))
      unmatched.push_back(rule);
  }
  return unmatched;
}

absl::Status ImportRules::CheckDelimiter(char delimiter) const {
  // A comma-separated file usually has decimal points, as the table's own export does.
  if (inherited.decimal_mark != ',' || delimiter != ',') return absl::OkStatus();
  return absl::FailedPreconditionError(
      "the table was imported with decimal commas, but this file has commas as delimiters: "
      "pass --decimal-mark . or --decimal-mark , to state how it writes numbers");
}

std::vector<std::string> ImportRules::Notes() const {
  std::vector<std::string> notes;
  if (!inherited.empty()) {
    notes.push_back("using the options of the table's first import: " +
                    DescribeRules(EncodeRules(inherited)));
  }
  if (!forgotten.empty()) {
    notes.push_back("warning: the file has other columns than the table, so the table's options " +
                    forgotten + " no longer apply: pass those that the file needs");
  }
  if (!dropped_nulls.empty()) {
    notes.push_back(absl::StrCat("warning: this import's --null replaces the table's markers: add ",
                                 DescribeRules(EncodeRules({.nulls = dropped_nulls})),
                                 " if the file uses them too"));
  }
  return notes;
}

ImportRules InheritRules(const CellRules& table, CellRules own) {
  ImportRules rules{.all = std::move(own)};
  CellRules &all = rules.all, &inherited = rules.inherited;
  if (all.nulls.empty()) inherited.nulls = all.nulls = table.nulls;
  if (!all.quoted_nulls) inherited.quoted_nulls = all.quoted_nulls = table.quoted_nulls;
  if (!all.decimal_mark) inherited.decimal_mark = all.decimal_mark = table.decimal_mark;
  if (all.time_formats.empty()) inherited.time_formats = all.time_formats = table.time_formats;
  // With --null '', the user has switched the table's markers off.
  if (std::ranges::count(all.nulls, "") != 0) return rules;
  for (const std::string& rule : table.column_nulls) {
    if (std::ranges::count(all.column_nulls, rule) == 0)
      all.column_nulls.push_back(inherited.column_nulls.emplace_back(rule));
  }
  std::ranges::copy_if(table.nulls, std::back_inserter(rules.dropped_nulls),
                       [&all](const std::string& marker) {
                         return !marker.empty() && std::ranges::count(all.nulls, marker) == 0;
                       });
  return rules;
}

}  // namespace kvd::tables
