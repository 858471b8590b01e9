#include "server/admission/ticket.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/types/error.h"

namespace kvd::admission {

Ticket::Ticket(ConnectionPtr connection)
    : connection_(std::move(connection)),
      memory_(&queue().PoolOf(owner()), &owner().memory, &connection_->address) {}

Ticket::~Ticket() {
  ReleaseSlot(/*succeeded=*/false);
  ReturnBuffers(buffered_);
  if (!stream_.empty() && --connection_->streams[stream_] == 0) connection_->streams.erase(stream_);
}

// An owner may use three quarters of the buffers that the others leave, and always a few calls.
size_t Ticket::BufferShare() const {
  constexpr size_t kShareMin = 128 << 10;
  return std::max<size_t>(kShareMin, ShareOf(queue().options_.buffer_bytes,
                                             queue().buffered_ - owner().buffered_bytes));
}

absl::Status Ticket::CheckBuffers(size_t more) const {
  constexpr uint64_t kRetryMillis = 100;
  if (HasBuffers(more)) return absl::OkStatus();
  // A single message may be larger than the share.
  if (owner().buffered_bytes < BufferShare() / 2 &&
      queue().buffered_ < queue().options_.buffer_bytes)
    return absl::OkStatus();
  // The owner of forwarded requests has no name here.
  const Holding held{connection_->holder.empty() ? "this client" : connection_->holder,
                     "buffer-bytes", owner().buffered_bytes, BufferShare()};
  return BusyError(absl::StrCat(held.LimitText(), ": its open calls and unread responses hold ",
                                held.count, " bytes and need ", more,
                                " more; the limit is a share of the store's memory (--memory-mb)"),
                   kRetryMillis);
}

void Ticket::ReturnBuffers(size_t bytes) {
  KVD_CHECK(buffered_ >= bytes && owner().buffered_bytes >= buffered_);
  KVD_CHECK(queue().buffered_ >= owner().buffered_bytes);
  buffered_ -= bytes;
  owner().buffered_bytes -= bytes;
  queue().buffered_ -= bytes;
}

StreamMemory::Stream& Ticket::unsent() {
  if (unsent_ == nullptr) {
    unsent_ = std::make_unique<StreamMemory::Stream>(&queue().stream_memory_, connection_->holder,
                                                     &connection_->address);
  }
  return *unsent_;
}

void Ticket::AddUnsent(size_t bytes) {
  AddBuffers(bytes);
  unsent().Add(bytes);
  if (bytes >= kLargeMessageBytes) queue().PaceLargeResponse(&owner(), bytes, /*has_backlog=*/true);
}

bool Ticket::HasStreamRoom(size_t bytes) {
  if (!unsent().HasRoom()) return false;
  return bytes < kLargeMessageBytes || !queue().IsPaused(&owner());
}

void Ticket::ReturnUnsent(size_t bytes) {
  ReturnBuffers(bytes);
  unsent().Return(bytes);
}

void Ticket::AwaitStreamRoom(Task task) {
  if (!unsent().HasRoom()) {
    return unsent().Await([this, task = std::move(task)]() mutable { Continue(std::move(task)); });
  }
  if (!awaited_turn_.expired()) return;
  auto turn = std::make_shared<bool>();
  awaited_turn_ = turn;
  Continue([turn = std::move(turn), task = std::move(task)]() mutable {
    turn.reset();
    task();
  });
}

absl::Status Ticket::OpenCall(const Cost& cost, bool logs_in) {
  ++connection_->usage.requests;
  connection_->usage.received_bytes += cost.bytes;
  // A login moves its connection from the share of its host to that of its user.
  if (!connection_->refusal.ok() && !logs_in) return connection_->refusal;
  bool reserved = cost.work == WorkClass::kRenewal && HasRenewalReserve();
  absl::Status status = reserved ? absl::OkStatus() : CheckBuffers(kCallBytes + cost.bytes);
  if (status.ok()) AddBuffers(kCallBytes + cost.bytes);
  return status;
}

absl::Status Ticket::OpenStream(std::string_view method, bool renews) {
  if (!connection_->refusal.ok()) return connection_->refusal;
  absl::StatusOr<Holdings::Hold> hold = Take(renews ? Held::kRequestStreams : Held::kStreams);
  if (!hold.ok()) return hold.status();
  stream_hold_ = *std::move(hold);
  ListStream(method);
  return absl::OkStatus();
}

void Ticket::ListStream(std::string_view method) {
  KVD_CHECK(stream_.empty());
  stream_ = method;
  ++connection_->streams[method];
}

void Ticket::NoteOutcome(const absl::Status& status) const {
  if (absl::IsResourceExhausted(status) || ReasonOf(status) == ErrorReason::kLimitExceeded)
    ++connection_->usage.rejected;
}

void Ticket::Admit(const Cost& cost, Task task) {
  KVD_CHECK(slot_.work == WorkClass::kContinuation && !memory_.held());
  queue().Add(connection_.get(), cost.work,
              [this, cost, since = queue().Now(), task = std::move(task)]() mutable {
                NoteWait(since);
                Cost total = connection_->Estimate(cost);
                if (TryReserve(total.memory)) {
                  slot_ = queue().Begin(&owner(), total);
                  return task();
                }
                AwaitMemory(total.memory, [this, total, task = std::move(task)]() mutable {
                  // A write cannot wait for a slot any more, but must count in the write window.
                  if (total.work == WorkClass::kWrite) slot_ = queue().Begin(&owner(), total);
                  task();
                });
              });
}

// The request continues without a slot: the memory bounds the number of such requests.
void Ticket::AwaitMemory(size_t bytes, Task task) {
  ReleaseSlot(/*succeeded=*/false);
  Task resume = [this, since = queue().Now(), task = std::move(task)]() mutable {
    NoteWait(since);
    task();
  };
  memory_.Await(bytes,
                [this, resume = std::move(resume)]() mutable { Continue(std::move(resume)); });
}

void Ticket::NoteWait(MonotonicTime since) {
  Duration waited = std::max(queue().turn_began() - since, Duration::zero());
  waits_.queue += waited;
  connection_->usage.queued += waited;
}

// In an overloaded queue, the first request is always about to expire. Without a margin, every
// response would arrive too late.
absl::Status Ticket::CheckDeadline(Duration remaining) const {
  constexpr Duration kMarginMax = milliseconds(250);
  if (remaining > std::min(waits_.queue / 3, kMarginMax)) return absl::OkStatus();
  ++connection_->usage.rejected;
  return absl::DeadlineExceededError(
      absl::StrCat("the request was not executed: it waited ", waits_.queue / milliseconds(1),
                   " ms for admission, nearly until its deadline; send fewer requests at a time"));
}

void Ticket::HoldResponse(size_t bytes, Encoding encoding) {
  constexpr size_t kJsonCost = 4;
  connection_->usage.sent_bytes += bytes;
  if (bytes >= kLargeMessageBytes) {
    queue().PaceLargeResponse(&owner(), encoding == Encoding::kJson ? kJsonCost * bytes : bytes,
                              owner().has_backlog());
    return memory_.Settle(bytes, queue().Now());
  }
  memory_.Release();
  small_response_ += bytes;
  AddBuffers(bytes);
}

void Ticket::ResponseSent() {
  memory_.Release();
  ReturnBuffers(std::exchange(small_response_, 0));
}

}  // namespace kvd::admission
