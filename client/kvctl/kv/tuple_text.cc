#include "client/kvctl/kv/tuple_text.h"

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/kvctl/text/format.h"
#include "nlohmann/json.hpp"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::kvctl {
namespace {

size_t PrintablePrefixBytes(std::string_view key) {
  size_t length = 0;
  while (length < key.size() && !absl::ascii_iscntrl(key[length])) {
    size_t bytes = Utf8CharacterBytes(key.substr(length));
    if (bytes == 0) break;
    length += bytes;
  }
  return length;
}

// A handler for nlohmann::json::sax_parse, which unlike a parsed value shows how a number is
// written.
struct JsonTupleBuilder {
  template <class T>
  bool Add(T value) {
    open.back().emplace_back(std::move(value));
    return true;
  }
  bool null() { return Add(nullptr); }
  bool boolean(bool value) { return Add(value); }
  bool number_integer(int64_t value) { return Add(value); }
  bool number_unsigned(uint64_t value) { return Add(value); }
  // An integer beyond 64 bits must not become a double.
  bool number_float(double value, const std::string& text) {
    return text.find_first_of(".eE") != text.npos && Add(value);
  }
  bool string(const std::string& text) { return Add(text); }
  bool start_array(size_t /*elements*/) {
    open.emplace_back();
    return open.size() <= tuple::kDepthMax + 2;
  }
  bool end_array() {
    tuple::Nested nested{std::move(open.back())};
    open.pop_back();
    return Add(std::move(nested));
  }
  bool binary(const nlohmann::json::binary_t& /*bytes*/) { return false; }
  bool start_object(size_t /*members*/) { return false; }
  bool key(const std::string& /*name*/) { return false; }
  bool end_object() { return false; }
  bool parse_error(size_t /*offset*/, const std::string& /*token*/,
                   const std::exception& /*error*/) {
    return false;
  }

  // The arrays that have begun. The first one receives the whole value.
  std::vector<tuple::Tuple> open = std::vector<tuple::Tuple>(1);
};

}  // namespace

std::optional<std::string> TupleKeyText(std::string_view key) {
  const size_t printable = PrintablePrefixBytes(key);
  if (printable == key.size()) return std::nullopt;
  // Some type codes are printable, so the tuple may begin after an earlier separator.
  for (size_t at = 0; at <= printable; ++at) {
    if (at != 0 && at != printable && key[at - 1] != '/' && key[at - 1] != ':') continue;
    auto elements = tuple::Unpack(key.substr(at));
    if (elements.ok() && tuple::Pack(*elements).value_or("") == key.substr(at))
      return Escape(key.substr(0, at)) + tuple::ToText(*elements);
  }
  return std::nullopt;
}

std::string KeyForLine(std::string_view key, bool tuples) {
  std::optional<std::string> text = tuples ? TupleKeyText(key) : std::nullopt;
  return text ? *text : Escape(key);
}

std::string KeyForJson(std::string_view key, bool tuples) {
  std::optional<std::string> text = tuples ? TupleKeyText(key) : std::nullopt;
  return JsonBytes("key", key) + (text ? ", " + JsonBytes("key_tuple", *text) : "");
}

absl::StatusOr<tuple::Element> ParseIndexValue(const std::string& text) {
  // The parser would skip a byte order mark, and stop at a zero byte.
  if (text.starts_with("\xef\xbb\xbf") || text.find('\0') != text.npos) return text;
  try {
    const auto json = nlohmann::json::parse(text);
    if (json.is_null()) return nullptr;
    if (json.is_boolean()) return tuple::Element(json.get<bool>());
    if (json.is_string()) return json.get<std::string>();
    if (json.is_number_unsigned()) return tuple::Element(json.get<uint64_t>());
    if (json.is_number_integer()) return tuple::Element(json.get<int64_t>());
    if (json.is_number_float()) return tuple::Element(json.get<double>());
  } catch (const nlohmann::json::parse_error&) {
    if (!text.starts_with('"')) return text;
  } catch (const nlohmann::json::out_of_range&) {
    // The text is refused below: no record can have this number.
  }
  return absl::InvalidArgumentError(
      absl::StrCat(Printable(text),
                   " is not null, a boolean, a finite number or a valid JSON string; to search "
                   "for this text, write it as a JSON string"));
}

absl::StatusOr<tuple::Tuple> ParseJsonTuple(const std::string& text) {
  JsonTupleBuilder builder;
  if (nlohmann::json::sax_parse(text, &builder)) {
    if (auto* array = std::get_if<tuple::Nested>(&builder.open.front().front()))
      return std::move(array->elements);
  }
  return absl::InvalidArgumentError(
      absl::StrCat(Printable(text),
                   " is not a JSON array of null, booleans, strings, 64-bit numbers and at most ",
                   tuple::kDepthMax, " levels of arrays"));
}

}  // namespace kvd::kvctl
