// etcd's messages as JSON: Protobuf's mapping, with the field names of the .proto files.
// Thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "server/etcd/api/call.h"

namespace kvd::etcd {

// Ignores unknown fields, as etcd does. INVALID_ARGUMENT says what is malformed.
absl::StatusOr<MessagePtr> ParseRequest(const google::protobuf::Descriptor* type,
                                        std::string_view object);

// The complete requests at the start of a body that is still arriving.
struct StreamedRequests {
  std::vector<MessagePtr> requests;
  size_t bytes = 0;        // of their text
  bool malformed = false;  // the text after them cannot become a request
};
StreamedRequests ParseStreamed(const google::protobuf::Descriptor* type, std::string_view body);

// `serialized`: a message of that type in Protobuf's binary format.
absl::StatusOr<std::string> FormatMessage(const google::protobuf::Descriptor* type,
                                          const std::string& serialized);

// In quotes. Bytes that are no UTF-8 are written as \xNN.
std::string QuoteJson(std::string_view text);

}  // namespace kvd::etcd
