// Messages as JSON that people read and write: as Protobuf has it, with the fields' own names, but
// bytes are text ("prefix": "books/") or, if they are no UTF-8, base64 under another name
// ("prefix_base64"). Whatever is written can be read. Pure functions.
#pragma once

#include <google/protobuf/message.h>

#include <string>

#include "absl/status/status.h"

namespace kvd::kvctl {

std::string ToPlainJson(const google::protobuf::Message& message);
// INVALID_ARGUMENT that says what is wrong where. Numbers of 64 bits may be text or numbers.
absl::Status FromPlainJson(const std::string& json, google::protobuf::Message* message);

}  // namespace kvd::kvctl
