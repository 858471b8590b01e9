// The functions and operators that return a new jsonb value.
#include <algorithm>
#include <cmath>
#include <deque>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/functions/json_path.h"
#include "mapreduce/sql/values/jsonb.h"
#include "mapreduce/sql/values/text_form.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

// The items of an array or an object, as JSON texts that lie elsewhere.
struct JsonItems {
  struct Item {
    std::string_view key;  // empty in an array
    std::string_view value;
  };

  JsonItems() = default;
  explicit JsonItems(std::string_view container) : is_object(container.starts_with('{')) {
    for (JsonCursor item(container); item.Next();) items.push_back({item.key(), item.value()});
  }
  // A negative index counts from the end. The result may be out of range.
  int64_t Position(int64_t index) const { return index < 0 ? index + std::ssize(items) : index; }

  std::string Text() const {
    std::string text = is_object ? "{" : "[";
    for (const Item& item : items) {
      if (text.size() > 1) text += ", ";
      if (is_object) text.append(item.key).append(": ");
      text += item.value;
      if (text.size() > kTextBytesMax) break;
    }
    return text + (is_object ? "}" : "]");
  }

  bool is_object = false;
  std::vector<Item> items;
};

bool IsJsonScalar(std::string_view json) { return KindOfJson(json) < JsonKind::kArray; }

// Sorts the members, keeps the last of equal keys, and checks the limits.
Value NormalisedJson(const std::string& text, Context& context) {
  Value copy = TextResult(text, context);
  return copy.is_null() ? copy : ParseJson(copy.bytes(), context);
}

template <Type kType>
Value ToJson(Call& call) {
  std::string text;
  AppendText(kType, call[0], call.context, &text);
  if (kType == Type::kTimestamp || kType == Type::kTimestampTz) text[text.find(' ')] = 'T';
  if (kType == Type::kTimestampTz && text.size() - text.find_last_of("+-") == 3) text += ":00";
  bool unquoted = kType == Type::kDouble ? std::isfinite(call[0].real) : kType < Type::kDouble;
  return NormalisedJson(unquoted ? text : QuotedJson(text), call.context);
}

std::string_view JsonOrNull(const Value& json) { return json.is_null() ? "null" : json.bytes(); }

Value BuildJsonArray(Call& call) {
  JsonItems array;
  for (const Value& value : call.arguments) array.items.push_back({"", JsonOrNull(value)});
  return NormalisedJson(array.Text(), call.context);
}

Value BuildJsonObject(Call& call) {
  if (call.arguments.size() % 2 != 0)
    return call.context.Fail("argument list must have even number of elements");
  JsonItems object("{}");
  for (size_t i = 0; i < call.arguments.size(); i += 2) {
    if (call[i].is_null())
      return call.context.Fail(absl::StrCat("argument ", i + 1, ": key must not be null"));
    std::string_view key = call[i].bytes();
    if (!IsJsonScalar(key)) return call.context.Fail("key value must be scalar");
    if (KindOfJson(key) != JsonKind::kString)
      key = call.context.arena.Copy(QuotedJson(key)).bytes();
    object.items.push_back({key, JsonOrNull(call[i + 1])});
  }
  return NormalisedJson(object.Text(), call.context);
}

Value ConcatenateJson(Call& call) {
  JsonItems joined;
  joined.is_object = call[0].bytes().starts_with('{') && call[1].bytes().starts_with('{');
  for (const Value& side : call.arguments) {
    if (joined.is_object || KindOfJson(side.bytes()) == JsonKind::kArray) {
      std::ranges::copy(JsonItems(side.bytes()).items, std::back_inserter(joined.items));
    } else {
      joined.items.push_back({"", side.bytes()});
    }
  }
  return NormalisedJson(joined.Text(), call.context);
}

Value DeleteJsonKey(Call& call) {
  if (IsJsonScalar(call[0].bytes())) return call.context.Fail("cannot delete from scalar");
  JsonItems json(call[0].bytes());
  std::erase_if(json.items, [&, key = QuotedJson(call[1].bytes())](const JsonItems::Item& item) {
    return (json.is_object ? item.key : item.value) == key;
  });
  return TextResult(json.Text(), call.context);
}

Value DeleteJsonElement(Call& call) {
  if (IsJsonScalar(call[0].bytes())) return call.context.Fail("cannot delete from scalar");
  JsonItems json(call[0].bytes());
  if (json.is_object) return call.context.Fail("cannot delete from object using integer index");
  int64_t at = json.Position(call[1].integer);
  if (at >= 0 && at < std::ssize(json.items)) json.items.erase(json.items.begin() + at);
  return TextResult(json.Text(), call.context);
}

// jsonb_set and #-.
struct JsonEdit {
  std::string Apply(std::string_view text, size_t level) const {
    const std::optional<std::string>& step = path.steps[level];
    if (!step) return Fail(level, " is null");
    if (IsJsonScalar(text)) return std::string(text);
    JsonItems json(text);
    const std::string key = QuotedJson(*step);
    int64_t at = std::ranges::find(json.items, key, &JsonItems::Item::key) - json.items.begin();
    if (!json.is_object) {
      std::optional<int64_t> index = JsonIndexOf(*step);
      if (!index) return Fail(level, " is not an integer: " + Printable(*step));
      at = json.Position(*index);
    }
    const bool last = level + 1 == path.steps.size();
    std::string inner;
    if (at < 0 || at >= std::ssize(json.items)) {
      if (last && creates)
        json.items.insert(at < 0 ? json.items.begin() : json.items.end(), {key, value});
    } else if (!last) {
      json.items[at].value = inner = Apply(json.items[at].value, level + 1);
    } else if (value.empty()) {
      json.items.erase(json.items.begin() + at);
    } else {
      json.items[at].value = value;
    }
    return json.Text();
  }

  std::string Fail(size_t level, const std::string& problem) const {
    context.Fail(absl::StrCat("path element at position ", level + 1, problem));
    return "null";
  }

  const JsonPath& path;
  std::string_view value;  // empty: delete
  bool creates;
  Context& context;
};

Value EditJson(Call& call) {
  const bool sets = call.arguments.size() > 2;
  const std::string_view json = call[0].bytes();
  const JsonEdit edit{JsonPathOf(call), TextOr(call, 2, ""), sets && IntegerOr(call, 3, 1) != 0,
                      call.context};
  if (IsJsonScalar(json))
    return call.context.Fail(sets ? "cannot set path in scalar" : "cannot delete path in scalar");
  bool has_no_item = json.size() == 2;
  if (edit.path.steps.empty() || (has_no_item && !edit.creates)) return call[0];
  return NormalisedJson(edit.Apply(json, 0), call.context);
}

std::string WithoutJsonNulls(std::string_view text) {
  JsonItems json(text);
  if (json.is_object)
    std::erase_if(json.items, [](const auto& item) { return item.value == "null"; });
  std::deque<std::string> parts;
  for (JsonItems::Item& item : json.items) {
    if (!IsJsonScalar(item.value)) item.value = parts.emplace_back(WithoutJsonNulls(item.value));
  }
  return json.Text();
}

Value StripJsonNulls(Call& call) {
  if (IsJsonScalar(call[0].bytes())) return call[0];
  return TextResult(WithoutJsonNulls(call[0].bytes()), call.context);
}

void AppendPrettyJson(std::string_view json, size_t indent, std::string* out) {
  constexpr size_t kIndentStep = 4;
  if (IsJsonScalar(json)) return void(out->append(json));
  out->push_back(json.front());
  const char* separator = "\n";
  for (JsonCursor item(json); item.Next() && out->size() <= kTextBytesMax; separator = ",\n") {
    out->append(separator).append(indent + kIndentStep, ' ');
    if (!item.key().empty()) out->append(item.key()).append(": ");
    AppendPrettyJson(item.value(), indent + kIndentStep, out);
  }
  out->append("\n").append(indent, ' ').push_back(json.back());
}

Value PrettyJson(Call& call) {
  std::string text;
  AppendPrettyJson(call[0].bytes(), 0, &text);
  return TextResult(text, call.context);
}

template <Type... kTypes>
void AddJsonConversions(FunctionCatalog& catalog) {
  (catalog.Add("to_jsonb", {kTypes}, Type::kJson, ToJson<kTypes>), ...);
}

// The binder converts their arguments with to_jsonb.
void AddJsonBuilder(FunctionCatalog& catalog, std::string_view name, Kernel kernel) {
  catalog.Add(name, {}, Type::kJson, kernel);
  Function& function = catalog.Add(name, {Type::kJson}, Type::kJson, kernel);
  function.strict = false;
  function.variadic = true;
}

}  // namespace

void AddJsonConstructors(FunctionCatalog& catalog) {
  using enum Type;
  AddJsonConversions<kBoolean, kBigint, kNumeric, kDouble, kText, kDate, kTimestamp, kTimestampTz,
                     kInterval>(catalog);
  catalog.Add("to_jsonb", {kJson}, kJson, FirstArgument);
  catalog.AddAlias("to_json", "to_jsonb");
  AddJsonBuilder(catalog, "jsonb_build_array", BuildJsonArray);
  AddJsonBuilder(catalog, "jsonb_build_object", BuildJsonObject);
  catalog.Add("||", {kJson, kJson}, kJson, ConcatenateJson);
  catalog.Add("-", {kJson, kText}, kJson, DeleteJsonKey);
  catalog.Add("-", {kJson, kBigint}, kJson, DeleteJsonElement);
  catalog.Add("#-", {kJson, kText}, kJson, EditJson);
  catalog.AddOptional("jsonb_set", {kJson, kText, kJson, kBoolean}, 3, kJson, EditJson);
  catalog.Add("jsonb_strip_nulls", {kJson}, kJson, StripJsonNulls);
  catalog.Add("jsonb_pretty", {kJson}, kText, PrettyJson);
}

}  // namespace kvd::sql
