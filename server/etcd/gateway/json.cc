#include "server/etcd/gateway/json.h"

#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver_util.h>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/utf8.h"
#include "server/etcd/api/methods.h"
#include "server/http/json_objects.h"

namespace kvd::etcd {
namespace {

namespace protobuf = google::protobuf;

absl::Status ParseJson(std::string_view object, bool ignore_unknown, Message* message) {
  // Protobuf quotes the text that it can't parse, which may have megabytes.
  constexpr size_t kCauseBytesMax = 200;
  protobuf::util::JsonParseOptions options;
  options.ignore_unknown_fields = ignore_unknown;
  auto status =
      protobuf::util::JsonStringToMessage({object.data(), object.size()}, message, options);
  if (status.ok()) return absl::OkStatus();
  return absl::InvalidArgumentError(std::string(status.message().substr(0, kCauseBytesMax)));
}

absl::Status CheckEnums(const protobuf::Descriptor* type, const protobuf::Struct& object);

absl::Status CheckEnums(const protobuf::FieldDescriptor* field, const protobuf::Value& value) {
  for (const protobuf::Value& element : value.list_value().values()) {
    if (absl::Status status = CheckEnums(field, element); !status.ok()) return status;
  }
  if (field->message_type() != nullptr)
    return CheckEnums(field->message_type(), value.struct_value());
  const protobuf::EnumDescriptor* names = field->enum_type();
  if (names == nullptr || !value.has_string_value()) return absl::OkStatus();
  if (names->FindValueByName(value.string_value()) != nullptr) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "unknown value \"", value.string_value().substr(0, 100), "\" for enum ", names->full_name()));
}

absl::Status CheckEnums(const protobuf::Descriptor* type, const protobuf::Struct& object) {
  for (const auto& [name, value] : object.fields()) {
    const protobuf::FieldDescriptor* field = type->FindFieldByName(name);
    if (field == nullptr) field = type->FindFieldByCamelcaseName(name);
    if (field == nullptr) continue;
    if (absl::Status status = CheckEnums(field, value); !status.ok()) return status;
  }
  return absl::OkStatus();
}

// Removes the escapes \n and \r.
std::string WithoutLineBreaks(std::string_view json) {
  std::string joined;
  for (size_t at = 0; at < json.size(); ++at) {
    const std::string_view next = json.substr(at, json[at] == '\\' ? 2 : 1);
    if (next != "\\n" && next != "\\r") joined += next;
    at += next.size() - 1;
  }
  return joined;
}

absl::StatusOr<MessagePtr> ParseExactly(const protobuf::Descriptor* type, std::string_view object) {
  MessagePtr request = NewMessage(type);
  if (ParseJson(object, /*ignore_unknown=*/false, request.get()).ok()) return request;
  // With unknown fields Protobuf ignores unknown names of enums too: a comparison with a misspelt
  // target would compare versions.
  protobuf::Struct fields;
  absl::Status status = ParseJson(object, /*ignore_unknown=*/true, request.get());
  if (status.ok()) status = ParseJson(object, /*ignore_unknown=*/false, &fields);
  if (status.ok()) status = CheckEnums(type, fields);
  if (!status.ok()) return status;
  return request;
}

}  // namespace

absl::StatusOr<MessagePtr> ParseRequest(const protobuf::Descriptor* type, std::string_view object) {
  absl::StatusOr<MessagePtr> request = ParseExactly(type, object);
  if (request.ok()) return request;
  // Go ignores line breaks in base64, and Protobuf does not. In a request that has bytes, no valid
  // text has a line break.
  const std::string joined = WithoutLineBreaks(object);
  return joined.size() == object.size() ? std::move(request) : ParseExactly(type, joined);
}

StreamedRequests ParseStreamed(const protobuf::Descriptor* type, std::string_view body) {
  // The text of an incomplete request is searched again whenever it grows.
  constexpr size_t kIncompleteBytesMax = 256 << 10;
  const service::JsonObjects split = service::SplitObjects(body);
  StreamedRequests parsed{.malformed = !split.rest.ok() && !split.incomplete};
  for (std::string_view object : split.objects) {
    absl::StatusOr<MessagePtr> request = ParseRequest(type, object);
    if (!request.ok()) {
      parsed.malformed = true;
      break;
    }
    parsed.requests.push_back(*std::move(request));
    parsed.bytes = static_cast<size_t>(object.data() + object.size() - body.data());
  }
  if (split.rest.ok()) parsed.bytes = body.size();
  parsed.malformed = parsed.malformed || body.size() - parsed.bytes > kIncompleteBytesMax;
  return parsed;
}

absl::StatusOr<std::string> FormatMessage(const protobuf::Descriptor* type,
                                          const std::string& serialized) {
  static protobuf::util::TypeResolver* const resolver =
      protobuf::util::NewTypeResolverForDescriptorPool("types",
                                                       protobuf::DescriptorPool::generated_pool());
  protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  auto status = protobuf::util::BinaryToJsonString(
      resolver, "types/" + std::string(type->full_name()), serialized, &json, options);
  if (!status.ok()) return absl::InternalError(status.ToString());
  return json;
}

std::string QuoteJson(std::string_view text) {
  std::string quoted = "\"";
  for (char c : ToUtf8(text)) {
    if (auto byte = static_cast<unsigned char>(c); byte < ' ') {
      absl::StrAppend(&quoted, "\\u", absl::Hex(byte, absl::kZeroPad4));
      continue;
    }
    if (c == '"' || c == '\\') quoted += '\\';
    quoted += c;
  }
  return quoted + '"';
}

}  // namespace kvd::etcd
