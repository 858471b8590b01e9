// The operators and functions of jsonb. They scan the normalised text.
#include <algorithm>

#include "mapreduce/sql/functions/catalog.h"
#include "mapreduce/sql/functions/json_path.h"
#include "mapreduce/sql/values/jsonb.h"

namespace kvd::sql {
namespace {

// A part of a jsonb value. Empty if there is no such part.
using JsonPart = std::string_view;

bool IsJsonContainer(JsonPart json) { return KindOfJson(json) >= JsonKind::kArray; }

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
  std::optional<int64_t> index = JsonIndexOf(step);
  return index ? FindJsonElement(json, *index) : JsonPart();
}

JsonPart SelectJsonMember(Call& call) { return FindJsonMember(call[0].bytes(), call[1].bytes()); }

JsonPart SelectJsonElement(Call& call) {
  JsonPart json = call[0].bytes();
  if (KindOfJson(json) == JsonKind::kArray) return FindJsonElement(json, call[1].integer);
  // PostgreSQL treats a scalar as an array of one element here.
  bool is_only = call[1].integer == 0 || call[1].integer == -1;
  return is_only && !IsJsonContainer(json) ? json : JsonPart();
}

JsonPart SelectJsonPath(Call& call) {
  const JsonPath& path = JsonPathOf(call);
  if (!path.valid || std::count(path.steps.begin(), path.steps.end(), std::nullopt) != 0) return {};
  JsonPart json = call[0].bytes();
  for (const auto& step : path.steps) json = FollowJsonStep(json, *step);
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

bool HasJsonKey(JsonPart json, std::string_view key) {
  std::string quoted = QuotedJson(key);
  if (!IsJsonContainer(json)) return json == quoted;
  for (JsonCursor cursor(json); cursor.Next();) {
    if ((cursor.key().empty() ? cursor.value() : cursor.key()) == quoted) return true;
  }
  return false;
}

template <bool kAll>
Value HasJsonKeys(Call& call) {
  const JsonPath& keys = JsonPathOf(call);
  if (static_cast<int64_t>(keys.steps.size() * call[0].bytes().size()) > kComparedBytesMax)
    return FailTooComplex("the search for jsonb keys", call.context);
  for (const auto& key : keys.steps) {
    if (key && HasJsonKey(call[0].bytes(), *key) != kAll) return Value::Boolean(!kAll);
  }
  return Value::Boolean(kAll);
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
  catalog.Add("?", {kJson, kText}, kBoolean,
              [](Call& c) { return Value::Boolean(HasJsonKey(c[0].bytes(), c[1].bytes())); });
  catalog.Add("?|", {kJson, kText}, kBoolean, HasJsonKeys<false>);
  catalog.Add("?&", {kJson, kText}, kBoolean, HasJsonKeys<true>);
  catalog.Add("@>", {kJson, kJson}, kBoolean, TestJsonContainment);
  catalog.Add("<@", {kJson, kJson}, kBoolean, Commuted<TestJsonContainment>);
  catalog.Add("jsonb_array_length", {kJson}, kBigint, JsonArrayLength);
  catalog.Add("jsonb_typeof", {kJson}, kText,
              [](Call& c) { return Value::Bytes(JsonKindName(KindOfJson(c[0].bytes()))); });
}

}  // namespace kvd::sql
