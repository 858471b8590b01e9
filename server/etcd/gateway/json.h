// etcd's messages as JSON: Protobuf's mapping, with the field names of the .proto files.
// Thread-safe.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "server/etcd/api/call.h"

namespace kvd::etcd {

// Objects, arrays and their members in one body. Parsed, each takes far more memory than its text.
inline constexpr size_t kJsonValuesMax = 100'000;
// Protobuf does not limit the nesting of arrays, and takes minutes for 40,000 levels.
inline constexpr size_t kJsonDepthMax = 64;

// Cuts a body into the JSON objects that follow each other in it. It follows only strings and
// brackets: ParseRequest checks the rest.
struct JsonObjects {
  std::vector<std::string_view> objects;
  // INVALID_ARGUMENT: why the text behind them is no object. RESOURCE_EXHAUSTED: a limit above.
  absl::Status rest;
};
JsonObjects SplitObjects(std::string_view body);

// Ignores unknown fields, as etcd does. INVALID_ARGUMENT says what is malformed.
absl::StatusOr<MessagePtr> ParseRequest(const google::protobuf::Descriptor* type,
                                        std::string_view object);

// `serialized`: a message of that type in Protobuf's binary format.
absl::StatusOr<std::string> FormatMessage(const google::protobuf::Descriptor* type,
                                          const std::string& serialized);

// In quotes. Bytes that are no UTF-8 are written as \xNN.
std::string QuoteJson(std::string_view text);

}  // namespace kvd::etcd
