#include "mapreduce/sql/values/jsonb.h"

#include <algorithm>
#include <charconv>

#include "mapreduce/sql/values/json.h"
#include "mapreduce/sql/values/scanner.h"

namespace kvd::sql {
namespace {

// The bytes with a short escape, and the letters of those escapes.
constexpr std::string_view kEscapedBytes = "\"\\\b\f\n\r\t";
constexpr std::string_view kEscapeLetters = "\"\\bfnrt";

// The position after the string whose opening quote is at `begin`.
size_t EndOfJsonString(std::string_view json, size_t begin) {
  size_t i = begin + 1;
  while (i < json.size() && json[i] != '"') i += json[i] == '\\' ? 2 : 1;
  return std::min(i + 1, json.size());
}

std::string_view WithoutDelimiters(std::string_view json) {
  return json.size() < 2 ? std::string_view() : json.substr(1, json.size() - 2);
}

}  // namespace

JsonKind KindOfJson(std::string_view json) {
  switch (json.empty() ? 'n' : json[0]) {
    case 'n': return JsonKind::kNull;
    case 't':
    case 'f': return JsonKind::kBoolean;
    case '"': return JsonKind::kString;
    case '[': return JsonKind::kArray;
    case '{': return JsonKind::kObject;
    default: return JsonKind::kNumber;
  }
}

std::string_view JsonKindName(JsonKind kind) {
  constexpr std::string_view kNames[] = {"null", "boolean", "number", "string", "array", "object"};
  return kNames[static_cast<size_t>(kind)];
}

JsonCursor::JsonCursor(std::string_view json)
    : rest_(WithoutDelimiters(json)), is_object_(json.starts_with('{')) {}

bool JsonCursor::Next() {
  if (rest_.empty()) return false;
  if (is_object_) key_ = TakeItem();
  value_ = TakeItem();
  return true;
}

std::string_view JsonCursor::TakeItem() {
  size_t end = 0;
  int depth = 0;
  while (end < rest_.size()) {
    char c = rest_[end];
    if (depth == 0 && (c == ',' || c == ':')) break;
    if (c == '[' || c == '{') ++depth;
    if (c == ']' || c == '}') --depth;
    end = c == '"' ? EndOfJsonString(rest_, end) : end + 1;
  }
  std::string_view item = rest_.substr(0, end);
  rest_.remove_prefix(std::min(end + 2, rest_.size()));
  return item;
}

void AppendJsonString(std::string_view text, std::string* out) {
  out->push_back('"');
  for (Scanner in{text}; !in.done();) {
    out->append(in.TakeWhile(
        [](char c) { return static_cast<unsigned char>(c) >= ' ' && c != '"' && c != '\\'; }));
    if (in.done()) break;
    char c = in.peek();
    in.rest.remove_prefix(1);
    out->push_back('\\');
    if (size_t index = kEscapedBytes.find(c); index != std::string_view::npos) {
      out->push_back(kEscapeLetters[index]);
    } else {
      out->append(c < 16 ? "u000" : "u001").push_back("0123456789abcdef"[c & 15]);
    }
  }
  out->push_back('"');
}

Value JsonAsText(std::string_view json, Arena& arena) {
  JsonKind kind = KindOfJson(json);
  if (kind == JsonKind::kNull) return {};
  if (kind != JsonKind::kString) return Value::Bytes(json);
  std::string_view escaped = WithoutDelimiters(json);
  if (escaped.find('\\') == std::string_view::npos) return Value::Bytes(escaped);
  char* text = arena.Allocate(escaped.size());
  size_t size = 0;
  for (size_t i = 0; i < escaped.size(); ++i) {
    char c = escaped[i];
    if (c == '\\' && i + 1 < escaped.size()) {
      if (size_t index = kEscapeLetters.find(escaped[++i]); index != std::string_view::npos) {
        c = kEscapedBytes[index];
      } else {  // \u00XX
        std::string_view hex = escaped.substr(i + 1, 4);
        std::from_chars(hex.data(), hex.data() + hex.size(), c, 16);
        i += hex.size();
      }
    }
    text[size++] = c;
  }
  return Value::Bytes({text, size});
}

std::string CanonicalJson(std::string_view json) {
  std::string canonical;
  while (!json.empty()) {
    size_t end = 1;
    if (json[0] == '.') {
      end = std::min(json.find_first_not_of("0123456789", 1), json.size());
      canonical += json.substr(0, json.find_last_not_of("0.", end - 1) + 1);
    } else {
      if (json[0] == '"') end = EndOfJsonString(json, 0);
      canonical += json.substr(0, end);
    }
    json.remove_prefix(end);
  }
  return canonical;
}

std::vector<Value> JsonElements(const Value& array, bool as_text, Context& context) {
  std::vector<Value> elements;
  if (array.is_null()) return elements;
  if (JsonKind kind = KindOfJson(array.bytes()); kind != JsonKind::kArray) {
    context.Fail(kind == JsonKind::kObject ? "cannot extract elements from an object"
                                           : "cannot extract elements from a scalar");
    return elements;
  }
  for (JsonCursor cursor(array.bytes()); cursor.Next();) {
    elements.push_back(as_text ? JsonAsText(cursor.value(), context.arena)
                               : Value::Bytes(cursor.value()));
  }
  return elements;
}

}  // namespace kvd::sql
