// The public gRPC API as JSON: Protobuf's mapping, with the field names of the .proto files.
// Thread-safe.
#pragma once

#include <google/protobuf/descriptor.h>
#include <google/protobuf/message.h>

#include <memory>
#include <string>

#include "absl/status/statusor.h"

namespace kvd::console {

using Method = const google::protobuf::MethodDescriptor*;

// `route` is SERVICE/METHOD. UNIMPLEMENTED for a method that takes a stream.
absl::StatusOr<Method> FindMethod(const std::string& route);

// An empty body is an empty request. An unknown field is an error.
absl::StatusOr<std::unique_ptr<google::protobuf::Message>> ParseRequest(Method method,
                                                                        const std::string& body);

// One line, with the fields that have default values. `serialized` is in the binary format.
absl::StatusOr<std::string> FormatResponse(Method method, std::string_view serialized);
// A kvd.v1.Status.
std::string FormatError(const absl::Status& error);

}  // namespace kvd::console
