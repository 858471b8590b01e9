// Distinguishes a client that has gone from one that has only closed its sending side and awaits
// the response. Both send a FIN, but only the first resets the connection when it receives a byte.
// While the response is silent, the server therefore sends single bytes that do not change its
// meaning: the start of the status line, or leading zeros of the next chunk's size. Pure.
#pragma once

#include <optional>
#include <string_view>

#include "server/http/http_handler.h"

namespace kvd::service {

// Covers one silent period of a response.
class DisconnectProbe {
 public:
  enum class Position { kBeforeHeader, kBeforeChunk, kInUnframedBody };

  // Most responses are complete within this time, and then need no probe.
  static constexpr std::chrono::milliseconds kDelay{500};

  DisconnectProbe(Position position, HttpClock::time_point first_at)
      : position_(position), due_at_(first_at) {}

  HttpClock::time_point due_at() const { return due_at_; }
  // The bytes of the header that have been sent as probes.
  size_t header_bytes() const { return position_ == Position::kBeforeHeader ? count_ : 0; }

  // Returns the bytes to send, possibly none. Unset: the client counts as gone, because a proxy may
  // never report it. That takes 63 s, or 7 s where no byte can be inserted.
  std::optional<std::string_view> Next(HttpClock::time_point now) {
    constexpr std::string_view kHeaderStart = "HTTP/1";
    const bool unframed = position_ == Position::kInUnframedBody;
    if (count_ == (unframed ? 3 : kHeaderStart.size())) return std::nullopt;
    due_at_ = now + std::chrono::seconds(1 << count_++);
    if (position_ == Position::kBeforeHeader) return kHeaderStart.substr(count_ - 1, 1);
    return unframed ? "" : "0";
  }

 private:
  Position position_;
  HttpClock::time_point due_at_;
  size_t count_ = 0;
};

}  // namespace kvd::service
