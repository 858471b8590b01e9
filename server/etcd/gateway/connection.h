// One HTTP/1 connection of the gateway. It reads a whole request, runs its call and sends the
// response before it reads the next request. Lives on the gateway's thread.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>

#include "server/etcd/gateway/call_bridge.h"
#include "server/etcd/gateway/http_reader.h"
#include "server/http/http_socket.h"

namespace kvd::etcd {

class HttpConnection {
 public:
  using Clock = std::chrono::steady_clock;

  // Takes the descriptor. `wake` runs on the loop, and asks for a call of Proceed. All pointers
  // outlive this.
  HttpConnection(int fd, const service::PortSecurity* security, Loop* loop, CallServer* server,
                 const std::function<std::string()>* metrics, std::function<void()> wake);
  // Cancels its call.
  ~HttpConnection();

  // Does what is possible without waiting, but only a bounded amount. `events`: what epoll has
  // reported, or 0. False: the connection is over.
  bool Proceed(uint32_t events);
  // To be called about once a second. False: the client has taken too long.
  bool CheckTime(Clock::time_point now);

  // The events of epoll that Proceed waits for.
  uint32_t awaited() const;
  // Of a request that is not complete, and of responses that the client has not taken.
  size_t held_bytes() const { return reader_.held_bytes() + output_.size(); }
  Clock::time_point progress_at() const { return progress_at_; }

 private:
  enum class State {
    kReading,
    kCalling,   // `bridge_` is not null
    kAnswered,  // the end of the response is in `output_`
    kClosing,   // discards input: unread bytes would reset the connection before the response
                // arrives
  };

  bool Receive();
  bool Flush();
  void ParseInput();
  void Enter(State state);

  // connection_calls.cc: from a request to its response.
  void Route(HttpRequest request);
  void BeginCall(Method method, HttpRequest request);
  void BeginHealthCheck();
  void AnswerMetrics();
  void Start(Method method, Caller caller, std::vector<MessagePtr> requests);
  void TakeOutput();
  void AppendToStream(const absl::Status& status, std::string_view bytes);
  void AnswerCall(const absl::Status& status);
  void Answer(int code, std::string_view type, std::string_view body);
  void Refuse(const absl::Status& status);

  const service::PortSecurity* const security_;
  Loop* const loop_;
  CallServer* const server_;
  const std::function<std::string()>* const metrics_;
  const std::function<void()> wake_;
  service::HttpSocket socket_;
  HttpReader reader_;
  State state_ = State::kReading;
  Clock::time_point entered_at_ = Clock::now();   // the state
  Clock::time_point progress_at_ = Clock::now();  // bytes last moved, or became ready to be sent
  bool has_served_ = false;                       // a request has been complete
  std::string input_;                             // received and not parsed: at most one Receive
  std::string output_;
  size_t sent_bytes_ = 0;  // of output_

  // Of the current request.
  Framing framing_;
  std::shared_ptr<CallBridge> bridge_;
  Method method_ = nullptr;
  bool checks_health_ = false;
  bool streams_ = false;  // the head of a stream is sent
  std::string response_;  // of a method without a stream of responses, serialized
};

}  // namespace kvd::etcd
