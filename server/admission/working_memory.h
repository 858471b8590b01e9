// A pool of memory for large requests and responses, shared fairly by owners. Pure.
//
// An owner may hold half of the memory that the other owners leave. One reservation at a time may
// exceed these bounds by any amount: the overdraft. It passes from owner to owner in turn, so every
// waiting reservation is granted eventually.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <string>

#include "proto/foundation/runtime/loop.h"

namespace kvd::admission {

class WorkingMemory {
 public:
  class Reservation;
  // The size of a response that is known only to be too large for its owner's share.
  static constexpr size_t kUnknownSize = SIZE_MAX;

  // The reservations of one owner.
  struct Account {
    size_t bytes = 0;  // without the overdraft
    std::list<Reservation*> waiting;
    std::list<Reservation*> waiting_for_overdraft;
  };

  // Returns its memory when it is destroyed.
  class Reservation {
   public:
    // All arguments outlive it. `client` is the address of the client.
    Reservation(WorkingMemory* pool, Account* account, const std::string* client)
        : pool_(*pool), account_(*account), client_(*client) {}
    Reservation(const Reservation&) = delete;
    Reservation& operator=(const Reservation&) = delete;
    ~Reservation() { Release(); }

    // Reserves at least `bytes`. Changes nothing if it returns false.
    bool TryGrow(size_t bytes);
    // Releases the memory, and calls `granted` once `bytes` are reserved, perhaps immediately.
    // `granted` must keep the reservation alive, and must not call the pool.
    void Await(size_t bytes, Task granted);
    // The response is complete, and holds `bytes` until the client has read it. This may exceed the
    // bounds: the debt delays the owner's next reservations.
    void Settle(size_t bytes, MonotonicTime now);
    void Release() {
      if (held()) Return();
    }
    bool held() const { return bytes_ != 0 || pool_.overdraft_ == this; }

   private:
    friend class WorkingMemory;
    void Set(size_t bytes, bool overdraft);
    void Return();

    WorkingMemory& pool_;
    Account& account_;
    const std::string& client_;
    size_t bytes_ = 0;
    size_t wanted_ = 0;  // while it waits
    Task granted_;
    MonotonicTime settled_at_ = kLongAgo;
  };

  explicit WorkingMemory(size_t bytes_max) : bytes_max_(bytes_max) {}

  // Both include the overdraft.
  size_t bytes() const { return bytes_ + (overdraft_ != nullptr ? overdraft_->bytes_ : 0); }
  size_t BytesOf(const Account& account) const;
  // The client that blocks waiting reservations, because it does not read the response that holds
  // the overdraft. Null if there is none.
  const std::string* StalledClient(MonotonicTime now) const;
  // Grants all reservations from now on.
  void Open();

 private:
  bool Fits(const Reservation& reservation, size_t bytes) const;
  void GrantWaiting();

  const size_t bytes_max_;
  size_t bytes_ = 0;  // without the overdraft
  bool open_ = false;
  Reservation* overdraft_ = nullptr;            // not null while any reservation waits
  std::list<std::list<Reservation*>*> queues_;  // that are not empty; the longest unserved first
};

}  // namespace kvd::admission
