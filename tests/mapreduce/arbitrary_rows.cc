#include "tests/mapreduce/arbitrary_rows.h"

#include "absl/strings/str_cat.h"

namespace kvd::mapreduce {

std::string ArbitraryRows::Pick(std::initializer_list<const char*> from) {
  return from.begin()[random_.Below(from.size())];
}

std::string ArbitraryRows::Space() {
  return random_.Chance(0.7) ? "" : Pick({" ", "\t", "\n", "\r"});
}

std::string ArbitraryRows::JsonString() {
  std::string text = "\"";
  for (uint64_t n = random_.Below(4); n > 0; --n) {
    text += Pick({"t",
                  "a",
                  "b",
                  "/",
                  "~",
                  "0",
                  "\\n",
                  "\\\"",
                  "\\\\",
                  "\\u0074",
                  "\\u00f6",
                  "\xc3\xb6",
                  "\\ud83d\\ude00",
                  "\\ud83d",
                  "\\u12",
                  "\\x",
                  "\xff",
                  "\xc3",
                  "\n",
                  ",",
                  ":",
                  "}"});
  }
  return random_.Chance(0.97) ? text + "\"" : text;
}

std::string ArbitraryRows::Json(int depth) {
  uint64_t kind = random_.Below(depth > 0 ? 10 : 6);
  if (kind < 2) return JsonString();
  if (kind < 6) {
    return Pick({"0",
                 "-0",
                 "7",
                 "-1.50",
                 "1e3",
                 "1e400",
                 "-1E-400",
                 "01",
                 "1.",
                 ".5",
                 "-",
                 "+1",
                 "1e",
                 "340282366920938463463374607431768211456",
                 "0.1234567891234567",
                 "nan",
                 "NaN",
                 "-nan",
                 "Infinity",
                 "-Infinity",
                 "inf",
                 "null",
                 "nul",
                 "nulll",
                 "n",
                 "true",
                 "tru",
                 "false",
                 "f",
                 "undefined",
                 "'t'",
                 ""});
  }
  bool object = kind < 9;
  std::string text = object ? "{" : "[";
  for (uint64_t n = random_.Below(5); n > 0; --n) {
    absl::StrAppend(&text, Space());
    if (object) {
      absl::StrAppend(&text, random_.Chance(0.6)
                                 ? Pick({"\"t\"", "\"a\"", "\"a/b\"", "\"\"", "\"\\u0074\"", "t"})
                                 : JsonString());
      absl::StrAppend(&text, Space(), random_.Chance(0.97) ? ":" : "", Space());
    }
    absl::StrAppend(&text, Json(depth - 1), Space(), n > 1 || random_.Chance(0.03) ? "," : "");
  }
  return absl::StrCat(text, object ? "}" : "]", Space());
}

std::string ArbitraryRows::Delimited(char delimiter) {
  std::string text;
  for (uint64_t n = random_.Below(6); n > 0; --n) {
    text += Pick({"", "a", "b", "12", "-3.50", "nan", "1e99", "\"a\"", "\"a", "a\"", "\"\"\"\"",
                  "\"a\"b", "\"a\"\"b\"", "\"a,b\"", "\xff", "\n", "\r\n",
                  "99999999999999999999999999"});
    if (n > 1) text.push_back(delimiter);
  }
  return text + Pick({"", "", "\n", "\r\n"});
}

std::string ArbitraryRows::Text() {
  std::string text;
  for (uint64_t n = random_.Below(12); n > 0; --n) {
    text += Pick(
        {"a", "An", "don't", "\xc3\xa4", "error", " ", " ", " ", "\n", "\r\n", "\t", "''", "."});
  }
  if (random_.Chance(0.02)) text.append(random_.Below(3'000), 'w');
  return text;
}

std::string ArbitraryRows::Bytes() {
  std::string bytes(random_.Below(40), '\0');
  for (char& byte : bytes) byte = static_cast<char>(random_.Next());
  return bytes;
}

std::string ArbitraryRows::Value() {
  std::string value;
  switch (random_.Below(8)) {
    case 0: value = Bytes(); break;
    case 1: value = Text(); break;
    case 2: value = Delimited('\t'); break;
    case 3: value = Delimited(','); break;
    case 4: {
      size_t depth = random_.Below(random_.Chance(0.1) ? 3'000 : 20);
      std::string begin = Pick({"[", "{\"t\":", "{\"a\":["});
      for (size_t i = 0; i < depth; ++i) value += begin;
      break;
    }
    default: value = Json(); break;
  }
  if (value.empty()) return value;
  if (random_.Chance(0.1)) value.resize(random_.Below(value.size()));
  if (!value.empty() && random_.Chance(0.1)) {
    value[random_.Below(value.size())] = static_cast<char>(random_.Next());
  }
  return value;
}

std::vector<std::pair<std::string, std::string>> ArbitraryRows::Records(size_t count) {
  std::vector<std::pair<std::string, std::string>> records;
  for (size_t i = 0; i < count; ++i) {
    std::string key =
        random_.Chance(0.1) ? Bytes() : absl::StrCat(Pick({"l/", "r/", ""}), random_.Below(30));
    records.emplace_back(std::move(key), Value());
  }
  return records;
}

Parameters ArbitraryRows::ParametersOf(const std::vector<ParameterInfo>& known) {
  Parameters parameters;
  for (const ParameterInfo& parameter : known) {
    std::string name = parameter.name;
    if (parameter.fallback != nullptr && random_.Chance(0.4)) continue;
    // Mostly left out, so that the functions are made as often as without them.
    bool rare = name.ends_with("where") || name == "null" || name == "dates" || name == "year" ||
                name.ends_with("-format") || name.ends_with("-delimiter") ||
                name.ends_with("-columns") || name.ends_with("-header") ||
                (name == "numbers" && known.size() > 1);
    if (rare && random_.Chance(0.85)) continue;
    std::string value = random_.Chance(0.02) ? Bytes() : "";
    if (!value.empty()) {
    } else if (name.ends_with("select")) {
      value = Pick({"$1, $2", "count(), distinct($2)", "$1, sum($2), avg($2), median($2)",
                    "t, top(2, a, b)", "month($1), max(text(@value))",
                    "number($1), match(@key, '(.)/')", "min(", "'"});
    } else if (name.ends_with("where")) {
      value = Pick({"$1 > 1 or not $2 ~ 'a'", "t is not null and a != b", "$1 <= $2", "$1"});
    } else if (name == "numbers" && known.size() > 1) {
      value = Pick({"point", "comma"});
    } else if (name == "dates") {
      value = Pick({"%s", "epoch-ms", "%Y", "%d/%m/%y %T%z", "%G%V%u", "%b %e", "%"});
    } else if (name == "format") {
      value = Pick({"delimited", "csv", "json", "json"});
    } else if (name == "delimiter") {
      value = Pick({"", ",", "\t", "|", " ", "a"});
    } else if (name == "columns") {
      value = Pick({"", "t,a,b", "a", ",", "t,t"});
    } else if (name == "pattern") {
      value = Pick({"a", "error|an", "^$", "", "(a*)*b", "[^a]", "\\bdon", "\\C", "(", "a{1000}",
                    ".", "\xff", "\n"});
    } else if (name == "left" || name == "right") {
      value = Pick({"l/", "r/", "", "l/1"});
    } else if (name == "rate") {
      value = Pick({"0", "1", "0.5", "0.000000001", "1e-1", "2", "nan"});
    } else if (name == "missing" || name == "emit" || name == "kind") {
      value = Pick({"skip", "error", "line", "record", "inner", "left"});
    } else if (name == "lower" || name == "invert" || name == "ignore-case" || name == "header" ||
               name == "numbers") {
      value = Pick({"false", "true"});
    } else if (name == "seed" || name == "limit") {
      value = Pick({"0", "1", "3", "-1", "4294967295"});
    } else if (name == "separator") {
      value = Pick({"", "\t", ", "});
    } else {
      // Names of fields.
      value = Pick({"1",    "2",    "3",        "t",     "a",      "t",     "/t",
                    "/a/0", "/a/t", "a/b",      "/a~1b", "/",      "//",    "/-",
                    "/~",   "/0/1", "\xc3\xb6", "@key",  "@value", "10000", "0"});
    }
    parameters[name] = value;
  }
  return parameters;
}

}  // namespace kvd::mapreduce
