// Changes the message of an error.
#pragma once

#include "absl/status/status.h"
#include "absl/strings/str_cat.h"

namespace kvd {

// Replaces the message by the concatenated parts. Keeps the code, the reason and the detail, which
// determine how callers react.
template <class... Parts>
absl::Status WithMessage(const absl::Status& error, const Parts&... parts) {
  absl::Status changed(error.code(), absl::StrCat(parts...));
  error.ForEachPayload(
      [&](absl::string_view url, const absl::Cord& payload) { changed.SetPayload(url, payload); });
  return changed;
}

// Both return OK for OK.
template <class... Parts>
absl::Status WithPrefix(const absl::Status& error, const Parts&... parts) {
  return WithMessage(error, parts..., error.message());
}
template <class... Parts>
absl::Status WithSuffix(const absl::Status& error, const Parts&... parts) {
  return WithMessage(error, error.message(), parts...);
}

}  // namespace kvd
