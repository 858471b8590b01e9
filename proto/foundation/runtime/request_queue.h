// The calls of clients that wait for a loop. Connections take turns, by the time of the loop that
// their calls have used, and share a bound on the requests that are under way: so a client that
// sends without end waits, and a client that sends one request at a time is served at once.
//
// A call waits here until its connection's turn (Add), then it starts and counts as under way until
// it is answered (Begin, End). Lives on its loop; no I/O.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <memory>
#include <string>

#include "proto/foundation/runtime/loop.h"

namespace kvd {

// What a request costs beside others: a put of a small value counts 1, and 0 what takes no room.
struct RequestCost {
  size_t requests = 1;
  size_t bytes = 0;
};

class RequestQueue {
 public:
  struct Limits {
    // Under way at a time, shared equally by the connections that have anything under way or
    // waiting. A new request waits behind all of these: at 50 us each for about 50 ms.
    size_t requests = 1024;
    // Their bytes, likewise: for each of those requests. One request always has room.
    size_t bytes_each = 16 << 10;
    // The least that a connection may have under way, however many connections there are.
    size_t requests_min = 4;
  };
  // How long one connection's turn should take at most.
  static constexpr Duration kTurn = std::chrono::microseconds(500);

  class Connection {
   private:
    friend class RequestQueue;
    explicit Connection(uint64_t number) : number_(number) {}
    bool Asks() const { return under_way_ > 0 || !waiting_.empty(); }

    const uint64_t number_;
    std::deque<Task> waiting_;
    size_t under_way_ = 0;
    size_t bytes_ = 0;
    Duration used_{};     // of the loop's time; a connection that was idle does not save it up
    bool ready_ = false;  // it is in ready_
  };
  using ConnectionPtr = std::shared_ptr<Connection>;

  explicit RequestQueue(const Loop* loop) : RequestQueue(loop, Limits()) {}
  // `loop` outlives the queue.
  RequestQueue(const Loop* loop, const Limits& limits) : loop_(loop), limits_(limits) {}

  // Requests that wait for messages to come back don't wait for the loop: where the way is long,
  // more may be under way.
  void set_requests_max(size_t requests) { limits_.requests = requests; }

  // The connection with this peer, by the name that gRPC gives it.
  ConnectionPtr Of(const std::string& peer);

  // Runs `task` on a turn of the connection, in order, once the connection has room.
  void Add(const ConnectionPtr& connection, Task task);
  // Whether another request of the connection may begin now.
  bool HasRoom(const Connection& connection) const;
  // A request begins, and is answered: every Begin has its End, with the same cost.
  void Begin(Connection* connection, const RequestCost& cost);
  void End(const ConnectionPtr& connection, const RequestCost& cost);

  // Whether a task may run now.
  bool ready() const { return !ready_.empty(); }
  // Runs a task of the connection that has used the least time. Requires: ready().
  void RunOne();
  // Within a task: whether it has taken its time, and should Add the rest of its work.
  bool TurnIsOver() const { return loop_->Now() - turn_began_ >= kTurn; }
  // The loop ends: runs every task that waits, whether there is room or not; destroys those that
  // are left.
  void RunAll();
  void Clear();

 private:
  void MakeReady(const ConnectionPtr& connection);
  Task TakeTask(Connection* connection);
  // `asked`: whether the connection had something under way or waiting before it changed.
  void NoteChange(const Connection& connection, bool asked);
  void ForgetIdle();

  const Loop* const loop_;
  Limits limits_;
  std::map<std::string, ConnectionPtr> connections_;
  size_t forget_at_ = 256;  // connections: then those are forgotten that ask for nothing
  uint64_t next_number_ = 1;
  size_t asking_ = 0;  // connections that have something under way or waiting
  // Those that may run a task, by the time that they have used.
  std::map<std::pair<Duration, uint64_t>, ConnectionPtr> ready_;
  Duration least_used_{};  // of the connection whose turn it was last
  MonotonicTime turn_began_;
  const Connection* running_ = nullptr;
};

}  // namespace kvd
