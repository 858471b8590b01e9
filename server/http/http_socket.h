// An accepted connection with asynchronous I/O. It uses TLS if the client begins with a handshake.
// For the thread of its HttpLoop only. Each callback must keep the socket alive.
#pragma once

#include <chrono>
#include <functional>
#include <string_view>

#include "server/http/http_message.h"

namespace kvd::service {

class HttpSocket {
 public:
  // Receives the number of bytes transferred; 0 after an error or at the end of the input.
  using Done = std::function<void(size_t bytes)>;

  virtual ~HttpSocket() = default;

  // At most one Read, and one Write or EndSending, may be in progress. A Read comes first.
  virtual void Read(Done done) = 0;
  // The buffer that Read fills.
  virtual const char* received() const = 0;
  // Sends a prefix of `bytes`, which must stay valid until `done` runs.
  virtual void Write(std::string_view bytes, Done done) = 0;
  virtual void EndSending(std::function<void()> done) = 0;
  // Replaces the previous timer, which may still fire if it has already expired.
  virtual void SetTimer(std::chrono::steady_clock::time_point at, std::function<void()> fire) = 0;
  // Calls `done` once the connection is reset or has failed, even after the end of the input.
  virtual void AwaitReset(std::function<void()> done) = 0;
  // Aborts all operations and the timer.
  virtual void Close() = 0;

  // Whether the client has closed its sending side, even if some of its input is unread.
  virtual bool HasHungUp() = 0;
  virtual HttpPeer Peer() = 0;
};

}  // namespace kvd::service
