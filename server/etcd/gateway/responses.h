// etcd's error bodies. Pure.
#pragma once

#include <string>

#include "absl/status/status.h"
#include "server/http/http_message.h"

namespace kvd::etcd {

using service::HttpCodeOf;
using service::kJsonType;

// The response to a call that has failed.
service::HttpResponse ErrorResponse(const absl::Status& status);
// The last object of a stream that has failed.
std::string StreamErrorBody(const absl::Status& status);

}  // namespace kvd::etcd
