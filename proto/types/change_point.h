// A place in the order of changes: by timestamp, then by key. Whoever is there has been told
// everything before it. A value.
#pragma once

#include <compare>
#include <optional>
#include <string>
#include <string_view>

#include "proto/types/timestamp.h"
#include "proto/util/codec.h"
#include "proto/util/limits.h"

namespace kvd::watch {

struct ChangePoint {
  Timestamp at;  // 0: none yet
  std::string key;

  // Behind everything of the timestamp.
  static ChangePoint After(Timestamp told) { return {told + 1, ""}; }
  // Up to here nothing is missing.
  Timestamp resolved() const { return at ? at - 1 : at; }

  auto operator<=>(const ChangePoint&) const = default;
};

// As clients keep it: WatchRequest.resume.
inline std::string Encode(const ChangePoint& point) {
  std::string out;
  Writer w(&out);
  w.Byte(1);
  w.Fixed64(point.at.value());
  w.Raw(point.key);
  return out;
}

// Nothing if it is malformed.
inline std::optional<ChangePoint> DecodeChangePoint(std::string_view bytes) {
  Reader r(bytes);
  bool known = r.Byte() == 1;
  ChangePoint point{Timestamp(r.Fixed64()), std::string(r.rest())};
  if (!r.ok() || !known || !point.at || point.key.size() > kKeyBytesMax + 1) return std::nullopt;
  return point;
}

}  // namespace kvd::watch
