// Limits the connections of all ports of a store. A connection is charged to its host when it is
// accepted, and to its user at the first call. One that exceeds its holder's share is a surplus: it
// stays open briefly, so that a probe is answered and a call gets the refusal. Thread-safe.
#pragma once

#include <chrono>
#include <condition_variable>
#include <list>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "server/admission/holdings.h"

namespace kvd::service {

class ClientConnections {
 public:
  // Descriptors from this number on are reserved for files and outgoing connections. Raises the
  // process's limit as far as it may.
  static int DescriptorsMax();

  explicit ClientConnections(std::shared_ptr<admission::Holdings> holdings);
  ~ClientConnections();

  // Returns false if the new connection must be closed, because the descriptors are used up.
  bool Add(int fd);
  // As QueueOptions::claim. The connection of another store has no holder.
  absl::Status Claim(const std::string& address, const std::string& holder);
  admission::Holdings& holdings() const { return *holdings_; }

 private:
  using Clock = std::chrono::steady_clock;

  struct Entry {
    uint64_t cookie = 0;  // identifies the socket, because the descriptor's number is reused
    std::string address;
    admission::Holdings::Hold hold;
    bool settled = false;  // it belongs to a user, a keyspace or a store
    std::optional<std::list<int>::iterator> surplus;
    std::optional<Clock::time_point> refused_at;
  };
  using Entries = std::map<int, Entry>;  // by descriptor

  // These three require that the mutex is held.
  void MarkSurplus(Entries::iterator entry);
  void Close(Entries::iterator entry);
  void Erase(Entries::iterator entry);

  void Run();
  // gRPC does not report the end of a connection, so this looks at each socket.
  void ForgetClosed();
  void CloseSurplus();

  const std::shared_ptr<admission::Holdings> holdings_;
  const int descriptors_max_ = DescriptorsMax();
  std::mutex mutex_;
  Entries entries_;
  std::map<std::string, int> descriptors_;  // by the client's address
  std::list<int> surplus_;                  // in the order in which they are closed
  bool full_ = false;
  bool stopped_ = false;
  std::condition_variable stop_;
  std::thread thread_;
};

}  // namespace kvd::service
