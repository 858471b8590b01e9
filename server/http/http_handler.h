// The interface between an HttpServer and the application. The server calls all methods on its own
// thread, so a method that blocks delays the other connections of that server.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <variant>

#include "absl/status/status.h"
#include "server/http/http_message.h"

namespace kvd::service {

using HttpClock = std::chrono::steady_clock;

// Queues one response: either Respond, or StartStream, any number of WriteStream, and EndStream.
class HttpWriter {
 public:
  virtual ~HttpWriter() = default;
  virtual void Respond(const HttpResponse& response) = 0;
  virtual void StartStream(int code, const std::string& content_type) = 0;
  virtual void WriteStream(std::string_view bytes) = 0;
  virtual void EndStream() = 0;
};

// Produces a response that is delayed or streamed. The server destroys the task when the response
// is sent or the connection closes, so the destructor must cancel unfinished work.
class HttpTask {
 public:
  virtual ~HttpTask() = default;
  // Writes the output that is ready, if any. Called after a wake-up, at the deadline and after a
  // write, but only once the socket has accepted all earlier output. May be called spuriously.
  virtual void Resume(HttpWriter* writer) = 0;
  // For a request whose body follows: takes the start of the part that has arrived, and returns the
  // number of bytes taken. After `complete`, no further call follows.
  virtual size_t TakeBody(std::string_view body, bool /*complete*/) { return body.size(); }
  // False: the server reads no more of that body until a wake-up.
  virtual bool WantsBody() const { return true; }
  // From this time on, Resume must complete the response or move the deadline.
  virtual HttpClock::time_point deadline() const { return HttpClock::time_point::max(); }
};

class HttpHandler {
 public:
  using Result = std::variant<HttpResponse, std::unique_ptr<HttpTask>>;
  // Schedules HttpTask::Resume. Thread-safe; may outlive the task and the server.
  using Wake = std::function<void()>;

  virtual ~HttpHandler() = default;
  virtual Result Handle(const HttpRequest& request, const Wake& wake) = 0;
  // Whether a chunked request is handled now, although only this part of its body has arrived.
  virtual bool HandlesEarly(const std::string& /*path*/, std::string_view /*body*/) {
    return false;
  }
  // The response to a request that is malformed (INVALID_ARGUMENT) or too large
  // (RESOURCE_EXHAUSTED).
  virtual HttpResponse Reject(const absl::Status& error) = 0;
  // Replaces Reject if the body exceeds its limit.
  virtual HttpResponse RejectLargeBody(const std::string& /*path*/, const absl::Status& error) {
    return Reject(error);
  }
};

}  // namespace kvd::service
