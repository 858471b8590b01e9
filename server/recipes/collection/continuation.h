// The page tokens of VerifyCollection and ClearCollection. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/crc32c.h"

namespace kvd::served {

// `scope` names the operation and the collection. A token is valid only in the same scope.
inline std::string EncodeContinuation(const std::string& scope, const std::string& state) {
  std::string bytes;
  Writer(&bytes).Fixed32(Crc32c(scope + state));
  return absl::WebSafeBase64Escape(bytes + state);
}

inline absl::StatusOr<std::string> DecodeContinuation(const std::string& scope,
                                                      const std::string& token) {
  std::string bytes;
  if (absl::WebSafeBase64Unescape(token, &bytes) && bytes.size() >= sizeof(uint32_t)) {
    std::string state = bytes.substr(sizeof(uint32_t));
    if (EncodeContinuation(scope, state) == token) return state;
  }
  return absl::InvalidArgumentError(
      absl::StrCat("page_token: ", Printable(token), " is not a page token of this request"));
}

}  // namespace kvd::served
