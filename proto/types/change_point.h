// A place in the order of changes: by timestamp, then by key. Whoever is there has been told
// everything before it. A value.
#pragma once

#include <compare>
#include <optional>
#include <string>
#include <string_view>

#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/types/timestamp.h"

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

// Names the history to which a position belongs, from cluster version 15.
struct HistoryName {
  uint64_t nonce = 0;  // of the cluster
  Timestamp mark;      // the latest one that the store knew; 0: the position has no name

  bool operator==(const HistoryName&) const = default;
};

// WatchRequest.resume.
//
//   token = 1 (1 B) timestamp (8 B) key
//         | 2 (1 B) nonce (8 B) mark (8 B) timestamp (8 B) key
inline std::string Encode(const ChangePoint& point, const HistoryName& name = {}) {
  std::string out;
  Writer w(&out);
  w.Byte(name.mark ? 2 : 1);
  if (name.mark) {
    w.Fixed64(name.nonce);
    w.Fixed64(name.mark.value());
  }
  w.Fixed64(point.at.value());
  w.Raw(point.key);
  return out;
}

// The empty name if the token has none.
inline HistoryName DecodeHistoryName(std::string_view bytes) {
  Reader r(bytes);
  if (r.Byte() != 2) return {};
  HistoryName name{r.Fixed64(), Timestamp(r.Fixed64())};
  return r.ok() && name.mark ? name : HistoryName();
}

// Nothing if it is malformed.
inline std::optional<ChangePoint> DecodeChangePoint(std::string_view bytes) {
  Reader r(bytes);
  bool named = static_cast<bool>(DecodeHistoryName(bytes).mark);
  bool known = r.Byte() == 1 || named;
  if (named) r.Raw(16);
  ChangePoint point{Timestamp(r.Fixed64()), std::string(r.rest())};
  if (!r.ok() || !known || !point.at || point.key.size() > kKeyBytesMax + 1) return std::nullopt;
  return point;
}

}  // namespace kvd::watch
