// Bounds the unsent responses of streams that can pause. One write can cause a response on each of
// thousands of watches. Pure.
//
// An owner may hold half of the memory that the other owners leave, and one response more.
#pragma once

#include <list>
#include <map>
#include <set>
#include <string>

#include "proto/foundation/runtime/loop.h"

namespace kvd::admission {

class StreamMemory {
 public:
  class Stream;
  // A stream that has sent everything may always queue a response of this size.
  static constexpr size_t kSmallResponseBytes = 8 << 10;

  explicit StreamMemory(size_t bytes_max) : bytes_max_(bytes_max) {}

  // Once a second. Returns the addresses of the clients that do not read their responses while
  // other streams wait for the memory.
  std::set<std::string> Sweep(MonotonicTime now);

 private:
  struct Account {
    size_t bytes = 0;
    std::list<Stream*> streams;
    std::list<Stream*> waiting;
  };
  using Accounts = std::map<std::string, Account>;

  size_t ShareOf(const Account& account) const;
  static void Wake(Account* account);

  const size_t bytes_max_;
  size_t bytes_ = 0;
  Accounts accounts_;
};

// Returns its memory when it is destroyed.
class StreamMemory::Stream {
 public:
  // `pool` and `client`, the client's address, outlive it.
  Stream(StreamMemory* pool, const std::string& owner, const std::string* client);
  ~Stream();
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  // Whether a response that is not small may be queued.
  bool HasRoom() const;
  // Calls `resume` when there may be room, unless the stream waits already. `resume` must not call
  // the pool.
  void Await(Task resume);
  void Add(size_t bytes);
  void Return(size_t bytes);

 private:
  friend class StreamMemory;

  StreamMemory& pool_;
  const std::string& client_;
  const Accounts::iterator account_;
  std::list<Stream*>::iterator place_;  // in `waiting` if resume_ is set, otherwise in `streams`
  Task resume_;
  size_t bytes_ = 0;
  MonotonicTime unread_since_ = kLongAgo;  // set by a sweep; reset when the client reads
};

}  // namespace kvd::admission
