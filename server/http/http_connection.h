// One connection of an HttpServer. It reads a request, runs the handler and sends the
// response before it parses the next request. For the server's thread only.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "server/http/disconnect_probe.h"
#include "server/http/http_handler.h"
#include "server/http/http_limits.h"
#include "server/http/http_loop.h"
#include "server/http/request_reader.h"

namespace kvd::service {

class HttpConnection final : public std::enable_shared_from_this<HttpConnection>,
                             private HttpWriter {
 public:
  // Shared by all connections of a server, and outlives them.
  struct Context {
    PortSecurity security;
    HttpLimits limits;
    std::shared_ptr<HttpLoop> loop;
    std::unique_ptr<HttpHandler> handler;
    // Called when buffered_bytes() or closed() may have changed.
    std::function<void(HttpConnection*)> on_change;
  };

  HttpConnection(std::unique_ptr<HttpSocket> socket, const Context* context, std::string label)
      : context_(context),
        label_(std::move(label)),
        socket_(std::move(socket)),
        reader_(context->limits.body_bytes_max) {}

  // Makes all progress that is possible now, and starts the I/O that is needed next. The pending
  // operations keep the connection alive until it closes.
  void Advance();
  // Also cancels the task.
  void Close();
  // Frees the buffers. A client that is sending a body gets a 503; any other is disconnected.
  void Shed();

  bool closed() const { return state_ == State::kClosed; }
  // Of an incomplete request and of unsent output.
  size_t buffered_bytes() const { return closed() ? 0 : reader_.buffered_bytes() + output_.size(); }
  // When bytes were last transferred or queued.
  HttpClock::time_point progress_at() const { return progress_at_; }

 private:
  enum class State {
    kReading,
    kRunning,    // `task_` produces the response
    kResponded,  // the end of the response is in `output_`
    kLingering,  // discards input until the client closes its end
    kClosed,
  };

  void Respond(const HttpResponse& response) override;
  void StartStream(int code, const std::string& content_type) override;
  void WriteStream(std::string_view bytes) override;
  void EndStream() override;

  void ProduceOutput();
  void ParseRequest();
  // Passes a body that follows to the task. Returns false if it is malformed or too large.
  bool PassBody();
  void Dispatch(HttpRequest request);
  void QueueHeader(const std::string& header);
  void OnHalfClose();
  void StartProbe(HttpClock::duration delay);
  // Queues a probe if one is due. Returns false if the client counts as gone.
  bool ProbeClient();
  bool AwaitsTask() const { return state_ == State::kRunning && output_.empty(); }
  void Read();
  void Write();
  void OnTimer();
  HttpClock::time_point Deadline() const;
  // Whether pipelined requests have filled the input buffer.
  bool InputIsFull() const;
  void Enter(State state);

  const Context* const context_;
  const std::string label_;
  const std::unique_ptr<HttpSocket> socket_;
  HttpRequestReader reader_;
  State state_ = State::kReading;
  HttpClock::time_point entered_at_ = HttpClock::now();  // the current state
  HttpClock::time_point progress_at_ = entered_at_;
  bool first_request_ = true;
  bool body_follows_ = false;  // the request was dispatched before the end of its body
  bool reading_ = false;
  bool writing_ = false;
  bool half_closed_ = false;  // the client sends no more, but some input may be unread
  bool input_ended_ = false;
  bool streaming_ = false;                // between StartStream and EndStream
  std::optional<DisconnectProbe> probe_;  // while half-closed, until the task's next output
  std::string output_;                    // grows only while no write is in progress
  size_t sent_bytes_ = 0;                 // of `output_`
  HttpFraming framing_;
  std::unique_ptr<HttpTask> task_;
};

}  // namespace kvd::service
