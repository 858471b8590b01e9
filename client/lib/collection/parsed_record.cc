#include "client/lib/collection/parsed_record.h"

#include <algorithm>
#include <cmath>
#include <limits>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "nlohmann/json.hpp"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::collection {
namespace {

constexpr size_t kRecordBytesMax = size_t{256} << 10;
constexpr size_t kEntryBytesMax = 3'072;
constexpr int kLevelsMax = 100;

bool HasAtMostLevels(const nlohmann::json& json, int levels) {
  if (!json.is_structured()) return true;
  return levels > 0 && std::all_of(json.begin(), json.end(), [levels](const nlohmann::json& child) {
           return HasAtMostLevels(child, levels - 1);
         });
}

// False if the field is an array or an object, or lies in an array.
bool AppendField(const nlohmann::json& record, const std::string& path, tuple::Tuple* values) {
  const nlohmann::json* json = &record;
  for (absl::string_view name : absl::StrSplit(path, '.')) {
    if (json->is_array()) return false;
    auto member = json->find(std::string(name));
    json = member == json->end() ? nullptr : &*member;
    if (json == nullptr) break;
  }
  using Type = nlohmann::json::value_t;
  switch (json == nullptr ? Type::null : json->type()) {
    case Type::null: values->emplace_back(nullptr); break;
    case Type::string: values->emplace_back(json->get<std::string>()); break;
    case Type::boolean: values->emplace_back(json->get<bool>()); break;
    case Type::number_integer: values->emplace_back(json->get<int64_t>()); break;
    case Type::number_unsigned: values->emplace_back(json->get<uint64_t>()); break;
    case Type::number_float: values->emplace_back(json->get<double>()); break;
    default: return false;
  }
  return true;
}

// NaN unless the value is a floating-point number or a 64-bit integer.
long double ExactNumber(const tuple::Element& value) {
  static_assert(std::numeric_limits<long double>::digits >= 64);
  if (const auto* integer = std::get_if<int64_t>(&value)) return static_cast<long double>(*integer);
  if (const auto* real = std::get_if<double>(&value)) return *real;
  if (const auto* real = std::get_if<float>(&value)) return *real;
  const auto* big = std::get_if<tuple::BigInteger>(&value);
  if (big == nullptr || big->negative || big->magnitude.size() > sizeof(uint64_t)) return NAN;
  long double number = 0;
  for (char byte : big->magnitude) number = number * 256 + static_cast<uint8_t>(byte);
  return number;
}

bool IsNull(const tuple::Element& value) { return std::holds_alternative<std::nullptr_t>(value); }

}  // namespace

absl::StatusOr<std::string> PackValues(const tuple::Tuple& values) {
  tuple::Tuple elements;
  for (const tuple::Element& value : values) {
    if (IsNull(value) || std::holds_alternative<std::string>(value) ||
        std::holds_alternative<bool>(value)) {
      elements.push_back(value);
      continue;
    }
    long double exact = ExactNumber(value);
    if (!std::isfinite(exact)) {
      return absl::InvalidArgumentError(
          absl::StrCat("the index value ", tuple::ToText({value}),
                       " is not null, a string, a boolean or a finite 64-bit number"));
    }
    double nearest = exact == 0 ? 0.0 : static_cast<double>(exact);
    elements.emplace_back(nearest);
    elements.emplace_back(static_cast<int64_t>(exact - nearest));
  }
  return tuple::Pack(elements);
}

ParsedRecord::ParsedRecord(std::string_view id, std::string_view json)
    : id_(id), status_(CheckId(id)) {
  if (status_.ok()) status_ = Parse(json);
}

absl::Status ParsedRecord::Parse(std::string_view json) {
  if (json.size() > kRecordBytesMax)
    return Invalid(absl::StrCat("it has ", json.size(), " bytes, the limit is ", kRecordBytesMax));
  // This parser tolerates both, but those of the other clients do not.
  if (json.starts_with("\xef\xbb\xbf") || json.find('\0') != json.npos)
    return Invalid("it has a byte order mark or a zero byte");
  try {
    json_ = std::make_shared<nlohmann::json>(nlohmann::json::parse(std::string(json)));
  } catch (const nlohmann::json::exception& error) {
    std::string_view reason = error.what();
    return Invalid(ToUtf8(reason.substr(reason.find(' ') + 1, 200)));
  }
  if (!json_->is_object()) return Invalid("it is not a JSON object");
  if (HasAtMostLevels(*json_, kLevelsMax)) return absl::OkStatus();
  return Invalid(absl::StrCat("it has more than ", kLevelsMax, " levels"));
}

absl::Status ParsedRecord::Invalid(const std::string& reason) const {
  return absl::InvalidArgumentError(
      absl::StrCat("record ", Printable(id_), " is invalid: ", reason));
}

absl::StatusOr<std::string> ParsedRecord::EntryIn(const Keys& keys, const NamedIndex& index) const {
  if (!status_.ok()) return status_;
  const auto& [name, info] = index;
  tuple::Tuple values = {name};
  for (const std::string& field : info.options.fields) {
    if (AppendField(*json_, field, &values)) continue;
    return Invalid(absl::StrCat("the field ", Printable(field), " of index ", Printable(name),
                                " is an array or an object, or lies in an array"));
  }
  if (!info.options.unique || std::ranges::any_of(values, IsNull)) values.emplace_back(id_);
  auto packed = PackValues(values);
  if (!packed.ok()) return packed;
  if (packed->size() <= kEntryBytesMax) return keys.Entry(*packed);
  return Invalid(absl::StrCat("its entry in index ", Printable(name), " has ", packed->size(),
                              " bytes, the limit is ", kEntryBytesMax));
}

absl::Status ParsedRecord::UniqueViolation(const NamedIndex& index,
                                           std::string_view entry_value) const {
  return absl::AlreadyExistsError(
      absl::StrCat("record ", Printable(id_), " violates the unique index ", Printable(index.first),
                   ": record ", Printable(IdInEntry(entry_value).value_or("?")), " has the same ",
                   absl::StrJoin(index.second.options.fields, ", ")));
}

}  // namespace kvd::collection
