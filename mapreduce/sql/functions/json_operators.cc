// The operators and functions of jsonb. They scan the normalised text.
#include <algorithm>

#include "mapreduce/sql/functions/catalog.h"
#include "mapreduce/sql/values/jsonb.h"
#include "mapreduce/sql/values/scanner.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

// A part of a jsonb value. Empty if there is no such part.
using JsonPart = std::string_view;

bool IsJsonContainer(JsonPart json) { return KindOfJson(json) >= JsonKind::kArray; }

std::string QuotedJson(std::string_view text) {
  std::string quoted;
  AppendJsonString(text, &quoted);
  return quoted;
}

JsonPart FindJsonMember(JsonPart json, std::string_view key) {
  if (KindOfJson(json) != JsonKind::kObject) return {};
  std::string quoted = QuotedJson(key);
  for (JsonCursor cursor(json); cursor.Next();) {
    if (cursor.key() == quoted) return cursor.value();
  }
  return {};
}

int64_t CountJsonElements(JsonPart array) {
  int64_t count = 0;
  for (JsonCursor cursor(array); cursor.Next();) ++count;
  return count;
}

// A negative index counts from the end.
JsonPart FindJsonElement(JsonPart array, int64_t index) {
  if (index < 0) index += CountJsonElements(array);
  for (JsonCursor cursor(array); index >= 0 && cursor.Next(); --index) {
    if (index == 0) return cursor.value();
  }
  return {};
}

JsonPart FollowJsonStep(JsonPart json, std::string_view step) {
  if (KindOfJson(json) != JsonKind::kArray) return FindJsonMember(json, step);
  Scanner in{step};
  in.SkipSpaces();
  bool negative = in.TakeMinus();
  std::string_view digits = in.TakeDigits();
  if (digits.empty() || !in.done()) return {};
  return FindJsonElement(json, negative ? -DigitsValue(digits) : DigitsValue(digits));
}

// The text form of a one-dimensional array of texts.
struct JsonPath {
  JsonPath(std::string_view text, std::string_view /*unused*/) {
    Scanner in{TrimSpaces(text)};
    if (!in.Take('{')) return;
    in.SkipSpaces();
    if (in.peek() != '}') {
      do {
        if (!TakeStep(in)) return;
      } while (in.Take(','));
    }
    valid = in.Take('}') && in.done();
  }

  bool TakeStep(Scanner& in) {
    in.SkipSpaces();
    bool quoted = in.Take('"');
    std::string_view ends = quoted ? "\"" : "\",{}";
    std::string& step = steps.emplace_back();
    size_t significant = 0;  // without trailing spaces that are neither quoted nor escaped
    bool literal = quoted;
    while (!in.done() && ends.find(in.peek()) == std::string_view::npos) {
      bool escaped = in.Take('\\');
      if (in.done()) return false;
      step.push_back(in.peek());
      in.rest.remove_prefix(1);
      if (quoted || escaped || !IsAsciiSpace(step.back())) significant = step.size();
      literal = literal || escaped;
    }
    step.resize(significant);
    if (quoted ? !in.Take('"') : step.empty()) return false;
    has_null = has_null || (!literal && AsciiLowered(step) == "null");
    in.SkipSpaces();
    return true;
  }

  std::vector<std::string> steps;
  bool has_null = false;
  bool valid = false;
};

JsonPart SelectJsonMember(Call& call) { return FindJsonMember(call[0].bytes(), call[1].bytes()); }

JsonPart SelectJsonElement(Call& call) {
  JsonPart json = call[0].bytes();
  if (KindOfJson(json) == JsonKind::kArray) return FindJsonElement(json, call[1].integer);
  // PostgreSQL treats a scalar as an array of one element here.
  bool is_only = call[1].integer == 0 || call[1].integer == -1;
  return is_only && !IsJsonContainer(json) ? json : JsonPart();
}

JsonPart SelectJsonPath(Call& call) {
  const auto& path = Prepared<JsonPath>(call, call[1].bytes());
  if (!path.valid) call.context.Fail("malformed array literal: " + Printable(call[1].bytes()));
  if (!path.valid || path.has_null) return {};
  JsonPart json = call[0].bytes();
  for (const std::string& step : path.steps) json = FollowJsonStep(json, step);
  return json;
}

JsonPart SelectJsonSteps(Call& call) {
  JsonPart json = call[0].bytes();
  for (const Value& step : call.arguments.subspan(1)) json = FollowJsonStep(json, step.bytes());
  return json;
}

template <JsonPart (*kSelect)(Call&)>
void AddJsonSelectors(FunctionCatalog& catalog, std::string_view name, std::string_view text_name,
                      Type selector, bool variadic) {
  Kernel as_json = [](Call& call) {
    JsonPart part = kSelect(call);
    return part.empty() ? Value() : Value::Bytes(part);
  };
  Kernel as_text = [](Call& call) { return JsonAsText(kSelect(call), call.context.arena); };
  catalog.Add(name, {Type::kJson, selector}, Type::kJson, as_json).variadic = variadic;
  catalog.Add(text_name, {Type::kJson, selector}, Type::kText, as_text).variadic = variadic;
}

Value HasJsonKey(Call& call) {
  JsonPart json = call[0].bytes();
  std::string quoted = QuotedJson(call[1].bytes());
  if (!IsJsonContainer(json)) return Value::Boolean(json == quoted);
  for (JsonCursor cursor(json); cursor.Next();) {
    if ((cursor.key().empty() ? cursor.value() : cursor.key()) == quoted) {
      return Value::Boolean(true);
    }
  }
  return Value::Boolean(false);
}

// Both are canonical. The result is meaningless if `budget`, in bytes, becomes negative.
bool JsonContains(JsonPart json, JsonPart pattern, int64_t* budget) {
  bool same_kind = KindOfJson(json) == KindOfJson(pattern);
  *budget -= same_kind ? static_cast<int64_t>(json.size() + pattern.size()) : 1;
  if (*budget < 0 || !same_kind) return false;
  if (!IsJsonContainer(json)) return json == pattern;
  JsonCursor cursor(json);
  if (KindOfJson(json) == JsonKind::kObject) {
    // The keys of both are in the same order.
    for (JsonCursor wanted(pattern); wanted.Next();) {
      do {
        if (!cursor.Next()) return false;
      } while (cursor.key() != wanted.key());
      if (!JsonContains(cursor.value(), wanted.value(), budget)) return false;
    }
    return true;
  }
  std::vector<JsonPart> elements;
  while (cursor.Next()) elements.push_back(cursor.value());
  std::sort(elements.begin(), elements.end());
  for (JsonCursor wanted(pattern); wanted.Next();) {
    if (std::binary_search(elements.begin(), elements.end(), wanted.value())) continue;
    auto contains = [&](JsonPart element) { return JsonContains(element, wanted.value(), budget); };
    if (std::none_of(elements.begin(), elements.end(), contains)) return false;
  }
  return true;
}

Value TestJsonContainment(Call& call) {
  std::string json = CanonicalJson(call[0].bytes());
  std::string pattern = CanonicalJson(call[1].bytes());
  // Only at the top level does an array contain a scalar.
  if (KindOfJson(json) == JsonKind::kArray && !IsJsonContainer(pattern)) {
    pattern = "[" + pattern + "]";
  }
  int64_t budget = kComparedBytesMax;
  bool contains = JsonContains(json, pattern, &budget);
  return budget < 0 ? FailTooComplex("jsonb containment", call.context) : Value::Boolean(contains);
}

Value JsonArrayLength(Call& call) {
  JsonKind kind = KindOfJson(call[0].bytes());
  if (kind == JsonKind::kArray) return Value::Integer(CountJsonElements(call[0].bytes()));
  return call.context.Fail(kind == JsonKind::kObject ? "cannot get array length of a non-array"
                                                     : "cannot get array length of a scalar");
}

}  // namespace

void AddJsonFunctions(FunctionCatalog& catalog) {
  using enum Type;
  AddJsonSelectors<SelectJsonMember>(catalog, "->", "->>", kText, false);
  AddJsonSelectors<SelectJsonElement>(catalog, "->", "->>", kBigint, false);
  AddJsonSelectors<SelectJsonPath>(catalog, "#>", "#>>", kText, false);
  AddJsonSelectors<SelectJsonSteps>(catalog, "jsonb_extract_path", "jsonb_extract_path_text", kText,
                                    true);
  catalog.Add("?", {kJson, kText}, kBoolean, HasJsonKey);
  catalog.Add("@>", {kJson, kJson}, kBoolean, TestJsonContainment);
  catalog.Add("<@", {kJson, kJson}, kBoolean, Commuted<TestJsonContainment>);
  catalog.Add("jsonb_array_length", {kJson}, kBigint, JsonArrayLength);
  catalog.Add("jsonb_typeof", {kJson}, kText,
              [](Call& c) { return Value::Bytes(JsonKindName(KindOfJson(c[0].bytes()))); });
}

}  // namespace kvd::sql
