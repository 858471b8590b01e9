// The error of a store that has authentication enabled and can't reach the controller.
#pragma once

#include "absl/strings/match.h"
#include "absl/strings/string_view.h"

namespace kvd {

// The error is UNAVAILABLE, and begins with these words in all versions.
inline constexpr char kPermissionsUnknown[] =
    "this store does not know the current rights of users";

// Whether an error message is or quotes that error. A client that tries several stores reports it
// in preference to a failure to connect, because it names the credentials that still work.
inline bool SaysPermissionsUnknown(absl::string_view message) {
  return absl::StrContains(message, kPermissionsUnknown);
}

}  // namespace kvd
