// The HTTP API takes a request only from the body. This check refuses query parameters that the
// caller probably meant as a part of the request; others, such as cache busters, are ignored. Pure.
#pragma once

#include <google/protobuf/message.h>

#include <string>

#include "absl/status/status.h"

namespace kvd::console {

// `query` is not decoded. INVALID_ARGUMENT names the first such parameter.
absl::Status CheckQuery(const std::string& query, const google::protobuf::Message& request);

}  // namespace kvd::console
