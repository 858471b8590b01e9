#include "client/kvctl/text/message_json.h"

#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

#include <cmath>
#include <cstring>
#include <map>

#include "absl/strings/escaping.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "client/kvctl/text/format.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::kvctl {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using google::protobuf::Message;
using google::protobuf::Reflection;
using google::protobuf::Struct;
using JsonValue = google::protobuf::Value;

constexpr char kBase64[] = "_base64";

std::string Quoted(const std::string& text) { return absl::StrCat("\"", text, "\""); }

// A value that is no bytes; of a repeated field the one at `index`, else it is -1.
std::string ValueJson(const Message& message, const FieldDescriptor* field, int index) {
  const Reflection* r = message.GetReflection();
  auto get = [&](auto one, auto repeated) {
    return index < 0 ? (r->*one)(message, field) : (r->*repeated)(message, field, index);
  };
  switch (field->cpp_type()) {
    case FieldDescriptor::CPPTYPE_INT32:
      return std::to_string(get(&Reflection::GetInt32, &Reflection::GetRepeatedInt32));
    case FieldDescriptor::CPPTYPE_UINT32:
      return std::to_string(get(&Reflection::GetUInt32, &Reflection::GetRepeatedUInt32));
    // As text: others would round them.
    case FieldDescriptor::CPPTYPE_INT64:
      return Quoted(std::to_string(get(&Reflection::GetInt64, &Reflection::GetRepeatedInt64)));
    case FieldDescriptor::CPPTYPE_UINT64:
      return Quoted(std::to_string(get(&Reflection::GetUInt64, &Reflection::GetRepeatedUInt64)));
    case FieldDescriptor::CPPTYPE_DOUBLE:
      return absl::StrCat(get(&Reflection::GetDouble, &Reflection::GetRepeatedDouble));
    case FieldDescriptor::CPPTYPE_FLOAT:
      return absl::StrCat(get(&Reflection::GetFloat, &Reflection::GetRepeatedFloat));
    case FieldDescriptor::CPPTYPE_BOOL:
      return get(&Reflection::GetBool, &Reflection::GetRepeatedBool) ? "true" : "false";
    case FieldDescriptor::CPPTYPE_ENUM: {
      int number = get(&Reflection::GetEnumValue, &Reflection::GetRepeatedEnumValue);
      const auto* value = field->enum_type()->FindValueByNumber(number);
      return value == nullptr ? std::to_string(number) : Quoted(std::string(value->name()));
    }
    case FieldDescriptor::CPPTYPE_STRING:
      return JsonText(get(&Reflection::GetString, &Reflection::GetRepeatedString));
    case FieldDescriptor::CPPTYPE_MESSAGE:
      return ToPlainJson(index < 0 ? r->GetMessage(message, field)
                                   : r->GetRepeatedMessage(message, field, index));
  }
  return "null";
}

std::string MapJson(const Message& message, const FieldDescriptor* field) {
  const Reflection* r = message.GetReflection();
  std::map<std::string, std::string> entries;
  for (int i = 0; i < r->FieldSize(message, field); ++i) {
    const Message& entry = r->GetRepeatedMessage(message, field, i);
    std::string key = ValueJson(entry, field->message_type()->map_key(), -1);
    if (key[0] != '"') key = Quoted(key);
    entries[key] = ValueJson(entry, field->message_type()->map_value(), -1);
  }
  std::string out;
  for (const auto& [key, value] : entries) {
    absl::StrAppend(&out, out.empty() ? "" : ", ", key, ": ", value);
  }
  return absl::StrCat("{", out, "}");
}

std::string FieldJson(const Message& message, const FieldDescriptor* field) {
  std::string name = absl::StrCat("\"", field->name(), "\": ");
  if (field->is_map()) return name + MapJson(message, field);
  if (field->is_repeated()) {
    std::string out;
    for (int i = 0; i < message.GetReflection()->FieldSize(message, field); ++i) {
      absl::StrAppend(&out, out.empty() ? "" : ", ", ValueJson(message, field, i));
    }
    return absl::StrCat(name, "[", out, "]");
  }
  if (field->type() == FieldDescriptor::TYPE_BYTES) {
    return JsonBytes(std::string(field->name()),
                     message.GetReflection()->GetString(message, field));
  }
  return name + ValueJson(message, field, -1);
}

absl::Status Wrong(const std::string& where, const std::string& why) {
  return absl::InvalidArgumentError(absl::StrCat(where, " ", why));
}

absl::Status ToProtobufJson(const Descriptor* type, const std::string& where, Struct* object);

// Bytes and what is in messages as Protobuf wants it.
absl::Status ConvertValue(const FieldDescriptor* field, const std::string& where,
                          JsonValue* value) {
  if (value->has_list_value() && field->is_repeated()) {
    for (int i = 0; i < value->list_value().values_size(); ++i) {
      absl::Status status = ConvertValue(field, absl::StrCat(where, "[", i, "]"),
                                         value->mutable_list_value()->mutable_values(i));
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }
  if (field->type() == FieldDescriptor::TYPE_BYTES && value->has_string_value()) {
    value->set_string_value(absl::Base64Escape(value->string_value()));
  }
  // Beyond that neighbours become the same.
  constexpr double kExactMax = uint64_t{1} << 53;
  if (value->has_number_value() && std::abs(value->number_value()) > kExactMax) {
    return Wrong(where, "is too large for a number in JSON: put it in quotes");
  }
  bool message = field->cpp_type() == FieldDescriptor::CPPTYPE_MESSAGE && !field->is_map();
  if (!message || !value->has_struct_value()) return absl::OkStatus();
  return ToProtobufJson(field->message_type(), where + ".", value->mutable_struct_value());
}

absl::Status ToProtobufJson(const Descriptor* type, const std::string& where, Struct* object) {
  Struct out;
  for (auto& [name, value] : *object->mutable_fields()) {
    const FieldDescriptor* field = type->FindFieldByName(name);
    if (field == nullptr) field = type->FindFieldByCamelcaseName(name);
    if (field == nullptr && absl::EndsWith(name, kBase64)) {
      // In base64 already.
      field = type->FindFieldByName(name.substr(0, name.size() - std::strlen(kBase64)));
      if (field != nullptr && field->type() == FieldDescriptor::TYPE_BYTES) {
        (*out.mutable_fields())[field->name()] = value;
        continue;
      }
      field = nullptr;
    }
    if (field == nullptr) {
      std::string names;
      for (int i = 0; i < type->field_count(); ++i) {
        absl::StrAppend(&names, i == 0 ? "" : ", ", type->field(i)->name());
      }
      return Wrong(where + name, "is not a known field; available: " + names);
    }
    absl::Status status = ConvertValue(field, where + name, &value);
    if (!status.ok()) return status;
    (*out.mutable_fields())[field->name()] = value;
  }
  *object = std::move(out);
  return absl::OkStatus();
}

}  // namespace

std::string ToPlainJson(const Message& message) {
  std::string out;
  for (int i = 0; i < message.GetDescriptor()->field_count(); ++i) {
    const FieldDescriptor* field = message.GetDescriptor()->field(i);
    // Whether others are there is part of what is told.
    bool may_miss = field->has_presence() && !field->is_repeated();
    if (may_miss && !message.GetReflection()->HasField(message, field)) continue;
    absl::StrAppend(&out, out.empty() ? "" : ", ", FieldJson(message, field));
  }
  return absl::StrCat("{", out, "}");
}

absl::Status FromPlainJson(const std::string& json, Message* message) {
  Struct object;
  auto read = google::protobuf::util::JsonStringToMessage(json, &object);
  if (!read.ok()) return absl::InvalidArgumentError(read.ToString());
  absl::Status status = ToProtobufJson(message->GetDescriptor(), "", &object);
  if (!status.ok()) return status;
  std::string converted;
  read = google::protobuf::util::MessageToJsonString(object, &converted);
  if (read.ok()) read = google::protobuf::util::JsonStringToMessage(converted, message);
  return read.ok() ? absl::OkStatus() : absl::InvalidArgumentError(read.ToString());
}

}  // namespace kvd::kvctl
