// etcd's JSON gateway: serves HTTP/1 connections on a thread of its own, and runs their requests as
// calls of etcd's API on a loop. Thread-safe.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <thread>

#include "absl/status/statusor.h"
#include "raft/runtime/loop.h"
#include "server/http/port_security.h"

namespace kvd::etcd {

class CallServer;
class HttpConnection;

class Gateway {
 public:
  // Unfinished requests and unsent responses of all connections together. Beyond it, those
  // connections are closed whose bytes have not moved for the longest time.
  static constexpr size_t kHeldBytesMax = 256 << 20;

  // Makes the page /metrics, on the gateway's thread.
  using Metrics = std::function<std::string()>;

  // `server` lives on `loop`. Both outlive this, and the tasks that Stop posts.
  static absl::StatusOr<std::unique_ptr<Gateway>> Start(Loop* loop, CallServer* server,
                                                        service::PortSecurity security,
                                                        Metrics metrics);
  // Stops.
  ~Gateway();

  // Takes an accepted, non-blocking connection of which nothing has been read.
  void Take(int fd);
  // Closes all connections, posts the cancellation of their calls to the loop, and waits for the
  // thread. From one thread only.
  void Stop();

 private:
  struct Mailbox;
  struct Entry {
    std::unique_ptr<HttpConnection> connection;
    int fd = -1;
    uint32_t awaited = 0;   // as epoll has it
    size_t held_bytes = 0;  // as held_bytes_ counts it
  };
  using Entries = std::map<uint64_t, Entry>;

  Gateway(Loop* loop, CallServer* server, service::PortSecurity security, Metrics metrics,
          int epoll, std::shared_ptr<Mailbox> mailbox);
  void Run();
  // False: the gateway stops.
  bool ReadMailbox();
  void Add(int fd);
  void Serve(uint64_t id, uint32_t events);
  // Brings epoll and held_bytes_ up to date with a connection, or closes it.
  void Settle(Entries::iterator at, bool goes_on);
  void ShedLoad(uint64_t spared_id);

  Loop* const loop_;
  CallServer* const server_;
  const service::PortSecurity security_;
  const Metrics metrics_;
  const int epoll_;
  // Calls share it, as they may outlive the gateway.
  const std::shared_ptr<Mailbox> mailbox_;

  // The thread's. An id is never used again: a late wake-up finds no connection.
  Entries entries_;
  uint64_t last_id_ = 0;
  size_t held_bytes_ = 0;

  std::thread thread_;
};

}  // namespace kvd::etcd
