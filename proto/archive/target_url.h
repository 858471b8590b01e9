// The URLs of targets that the stores access. Pure.
#pragma once

#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace kvd::backup {

// Whether the text has a scheme, of any kind. Otherwise it is a path on the client's machine.
bool IsTargetUrl(std::string_view text);

// s3://BUCKET[/PREFIX] or file:///PATH with a lowercase scheme, and without empty segments or a
// final '/'. Characters are taken literally. INVALID_ARGUMENT never repeats a password in the URL.
absl::StatusOr<std::string> NormalizeTarget(std::string_view url);

}  // namespace kvd::backup
