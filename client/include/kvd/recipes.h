// Locks, elections, barriers and queues, built on leases.
//
//   auto lock = kvd::AcquireLock(client.get(), "locks/report");
//   if (!lock.ok()) return lock.status();
//   client->Put("report", text, {.conditions = {(*lock)->StillHeld()}});
//
// A program that was paused, or cut off, may still believe that it has a lock which another program
// has acquired meanwhile. No clock prevents that. Give each write that must not happen then the
// condition StillHeld: kvd applies it only while the program has the lock. Another system can use
// number() instead: it has to refuse each number that is lower than one it has seen.
//
// A recipe's keys are `name#`, `name!`, and `name/` or `name!` followed by 16 digits. Use them for
// nothing else. Different names are independent, also `mail` and `mail/urgent`. The functions wait:
// see Client for where that is not permitted. They need at least one store of release 0.5.0, and
// return FAILED_PRECONDITION otherwise.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "kvd/client.h"

namespace kvd {

struct HoldOptions {
  // How long others have to wait after this program has died, or was cut off.
  std::chrono::milliseconds ttl = std::chrono::seconds(10);
  // For its turn; DEADLINE_EXCEEDED after that. 0: only if it is free.
  std::chrono::milliseconds wait = std::chrono::milliseconds::max();
  // The holder's name, such as its host or address. Other programs can read it.
  std::string owner;
  // As LeaseOptions::on_lost. Also called if the holder's key is deleted, by a restore for example.
  std::function<void()> on_lost;
};

// A lock, permit, leadership or piece of work of this program. Thread-safe; must not outlive the
// client.
class Held {
 public:
  // Gives it back, without waiting for an answer.
  virtual ~Held() = default;

  // The fencing number. Each later holder has a higher one, also after a delete or a restore of the
  // recipe's keys. Numbers are not consecutive.
  virtual uint64_t number() const = 0;
  // For writes that must not happen after others have got it.
  virtual Condition StillHeld() const = 0;
  // As Lease::Holds. Also false about half a second after the holder's key was deleted.
  virtual bool Holds() const = 0;
  // Gives it back.
  virtual absl::Status Release() = 0;
};

// One program at a time, in the order in which they came.
absl::StatusOr<std::unique_ptr<Held>> AcquireLock(Client* client, std::string_view name,
                                                  const HoldOptions& options = {});
// Several programs share the lock, but none of them while a program has it by AcquireLock, or has
// waited for that longer.
absl::StatusOr<std::unique_ptr<Held>> AcquireSharedLock(Client* client, std::string_view name,
                                                        const HoldOptions& options = {});
// As many programs at a time as there are permits: the same number in all of them.
absl::StatusOr<std::unique_ptr<Held>> AcquirePermit(Client* client, std::string_view name,
                                                    uint64_t permits,
                                                    const HoldOptions& options = {});

// Waits to become the leader. AwaitLeader tells other programs HoldOptions::owner.
absl::StatusOr<std::unique_ptr<Held>> Lead(Client* client, std::string_view name,
                                           const HoldOptions& options);
struct Leader {
  uint64_t number = 0;  // 0: there is none
  std::string owner;
};
// Waits until the leader is another one than the one with this number; DEADLINE_EXCEEDED after
// `wait`. For observers: call it again with the number that it gave.
absl::StatusOr<Leader> AwaitLeader(
    Client* client, std::string_view name, uint64_t other_than = 0,
    std::chrono::milliseconds wait = std::chrono::milliseconds::max());

// Waits until as many calls as there are parties, at most 1,000, wait here; then the next ones are
// counted anew. One whose wait is over, DEADLINE_EXCEEDED, does not count, nor one whose program is
// gone, from `ttl` later on. ABORTED: this program was paused or cut off for longer than that, and
// others may have passed with it or without it; or its key was deleted.
absl::Status ArriveAtBarrier(Client* client, std::string_view name, uint64_t parties,
                             std::chrono::milliseconds wait = std::chrono::milliseconds::max(),
                             std::chrono::milliseconds ttl = std::chrono::seconds(10));

// A piece of work that this program has taken: others get it if it is not done when this object
// goes, or the program dies.
class Work : public Held {
 public:
  virtual const std::string& value() const = 0;
  // Takes it out of the queue. ABORTED, and nothing happens, if others may have got it meanwhile.
  virtual absl::Status Done() = 0;
};
absl::Status PushWork(Client* client, std::string_view queue, std::string_view value);
// Waits for work, the oldest first.
absl::StatusOr<std::unique_ptr<Work>> TakeWork(Client* client, std::string_view queue,
                                               const HoldOptions& options = {});

}  // namespace kvd
