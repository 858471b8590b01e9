// Changes the message of an error.
#pragma once

#include "absl/status/status.h"

namespace kvd {

// Keeps the code and the payloads, from which callers tell how to react.
inline absl::Status WithMessage(const absl::Status& error, absl::string_view message) {
  absl::Status changed(error.code(), message);
  error.ForEachPayload(
      [&](absl::string_view url, const absl::Cord& payload) { changed.SetPayload(url, payload); });
  return changed;
}

}  // namespace kvd
