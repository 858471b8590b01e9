// The name of a write in logs and messages: the same at its client and at every replica.
#pragma once

#include <cstdint>
#include <string>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/ids.h"

namespace kvd {

inline std::string RequestId(ClientId client, Sequence sequence) {
  return absl::StrCat(absl::Hex(client.value(), absl::kZeroPad16), "-", sequence.value());
}

}  // namespace kvd
