// The resources that one call holds: a slot among the requests in flight, buffers and working
// memory. A ticket returns them when it is destroyed, and never waits for a slot or working memory
// while it holds the other. Lives on the loop of its connection.
//
// Each task that is passed to a ticket must keep the ticket alive.
#pragma once

#include <memory>
#include <string_view>
#include <utility>

#include "absl/status/status.h"
#include "server/admission/request_queue.h"

namespace kvd::admission {

class Ticket {
 public:
  enum class Encoding : uint8_t { kBinary, kJson };

  explicit Ticket(ConnectionPtr connection);
  ~Ticket();

  Connection& connection() const { return *connection_; }
  const ConnectionPtr& shared_connection() const { return connection_; }
  Owner& owner() const { return *connection_->owner; }
  RequestQueue& queue() const { return *connection_->queue; }

  // A call begins with one of these two. Busy if the owner is at a limit.
  absl::Status OpenCall(const Cost& cost, bool logs_in = false);
  // `method` outlives the queue. Streams that can renew leases have a limit of their own.
  absl::Status OpenStream(std::string_view method, bool renews = false);
  // Instead of OpenStream, for a stream that has its own hold.
  void ListStream(std::string_view method);
  absl::StatusOr<Holdings::Hold> Take(Held kind, uint64_t size = 1) const {
    return queue().holdings().Take(kind, connection_->holder, size);
  }
  // Counts the end of a call, or an item of a stream, if it is a refusal.
  void NoteOutcome(const absl::Status& status) const;

  // Runs `task` once the request has its slot and `cost.memory`.
  void Admit(const Cost& cost, Task task);
  // Runs `task` in a later turn of the owner.
  void Continue(Task task) {
    queue().Add(connection_.get(), WorkClass::kContinuation, std::move(task));
  }
  void ReleaseSlot(bool succeeded) { queue().End(&owner(), std::exchange(slot_, {}), succeeded); }

  // Whether a wait was long enough that CheckDeadline can fail.
  bool has_waited() const { return waits_.queue >= kWaitNoticed; }
  // DEADLINE_EXCEEDED if the client's remaining time is too short to execute the request.
  absl::Status CheckDeadline(Duration remaining) const;

  // Reserves working memory for a response of `bytes`, unless that is small. On false, discard the
  // response and call AwaitMemory.
  bool TryReserve(size_t bytes) { return bytes < kLargeMessageBytes || memory_.TryGrow(bytes); }
  // Releases the slot and the memory, and runs `task` in a turn after `bytes` are reserved.
  void AwaitMemory(size_t bytes, Task task);
  // A response of `bytes` stays in memory until ResponseSent.
  void HoldResponse(size_t bytes, Encoding encoding = Encoding::kBinary);
  void ResponseSent();

  // For the messages that a stream queues. CheckBuffers is Busy if `more` bytes do not fit.
  bool HasBuffers(size_t more) const { return owner().buffered_bytes + more <= BufferShare(); }
  absl::Status CheckBuffers(size_t more) const;
  // Renewals may exceed the share by a little, so that other requests cannot make leases expire.
  bool HasRenewalReserve() const { return owner().buffered_bytes < BufferShare() + (4 << 20); }
  void AddBuffers(size_t bytes) {
    buffered_ += bytes;
    owner().buffered_bytes += bytes;
    queue().buffered_ += bytes;
  }
  void ReturnBuffers(size_t bytes);

  // For the responses of a stream that can pause. They count as buffers too.
  void AddUnsent(size_t bytes);
  void ReturnUnsent(size_t bytes);
  // A large response also waits while its owner pauses for others.
  bool HasStreamRoom(size_t bytes);
  // Runs `task` in a turn once there may be room, unless an earlier task still waits. Unlike the
  // other tasks, it must not keep the ticket alive.
  void AwaitStreamRoom(Task task);

  Waits& waits() { return waits_; }

 private:
  static constexpr Duration kWaitNoticed = milliseconds(2);

  size_t BufferShare() const;
  void NoteWait(MonotonicTime since);
  StreamMemory::Stream& unsent();

  const ConnectionPtr connection_;
  WorkingMemory::Reservation memory_;
  std::unique_ptr<StreamMemory::Stream> unsent_;  // created on its first use
  std::weak_ptr<bool> awaited_turn_;              // of AwaitStreamRoom
  Holdings::Hold stream_hold_;
  RequestQueue::Slot slot_;
  size_t buffered_ = 0;
  size_t small_response_ = 0;  // a part of buffered_
  std::string_view stream_;    // its method; empty unless it is an open stream
  Waits waits_;
};

using TicketPtr = std::shared_ptr<Ticket>;

}  // namespace kvd::admission
