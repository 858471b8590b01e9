#include "server/console/api_json.h"

#include <google/protobuf/util/json_util.h>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "kvd/v1/common.pb.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/error.h"
#include "server/http/json_objects.h"

namespace kvd::console {
namespace {

namespace pb = google::protobuf;

std::unique_ptr<pb::Message> NewMessage(const pb::Descriptor* type) {
  return std::unique_ptr<pb::Message>(
      pb::MessageFactory::generated_factory()->GetPrototype(type)->New());
}

absl::StatusOr<std::string> Format(const pb::Descriptor* type, std::string_view serialized) {
  pb::util::JsonPrintOptions options;
#if GOOGLE_PROTOBUF_VERSION >= 5026000
  options.always_print_fields_with_no_presence = true;
#else
  options.always_print_primitive_fields = true;
#endif
  options.preserve_proto_field_names = true;
  auto message = NewMessage(type);
  std::string json;
  if (message->ParseFromArray(serialized.data(), static_cast<int>(serialized.size())) &&
      pb::util::MessageToJsonString(*message, &json, options).ok())
    return json;
  return absl::InternalError("the response cannot be converted to JSON");
}

}  // namespace

absl::StatusOr<Method> FindMethod(const std::string& route) {
  Method method = pb::DescriptorPool::generated_pool()->FindMethodByName(
      "kvd.v1." + absl::StrReplaceAll(route, {{"/", "."}}));
  if (method == nullptr)
    return absl::NotFoundError(
        absl::StrCat(Printable(route), " is not a method of the API, such as Kv/Get"));
  if (method->client_streaming())
    return absl::UnimplementedError(route + " takes a stream of requests, so it needs gRPC");
  return method;
}

absl::StatusOr<std::unique_ptr<pb::Message>> ParseRequest(Method method, const std::string& body) {
  constexpr size_t kCauseBytesMax = 200;  // Protobuf quotes the input
  service::JsonObjects split = service::SplitObjects(body);
  if (!split.rest.ok()) return absl::InvalidArgumentError(split.rest.message());
  auto request = NewMessage(method->input_type());
  if (split.objects.empty()) return request;
  auto parsed = pb::util::JsonStringToMessage(body, request.get());
  if (parsed.ok()) return request;
  return absl::InvalidArgumentError(
      absl::StrCat("the body is not a valid ", method->input_type()->name(),
                   " (keys and values are in base64): ",
                   ToUtf8(std::string(parsed.message().substr(0, kCauseBytesMax)))));
}

absl::StatusOr<std::string> FormatResponse(Method method, std::string_view serialized) {
  return Format(method->output_type(), serialized);
}

std::string FormatError(const absl::Status& error) {
  return Format(v1::Status::descriptor(), SerializeStatus(error))
      .value_or(absl::StrCat(R"({"code":)", error.raw_code(), R"(,"message":"","details":[]})"));
}

}  // namespace kvd::console
