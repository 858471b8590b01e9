#include "server/admission/pauses.h"

namespace kvd::admission {
namespace {

// Each request extends its owner's presence. On a slow loop they arrive in batches, and the
// presence must last until the next batch.
constexpr Duration kPresencePerRequest = milliseconds(10);
constexpr Duration kPresenceMax = milliseconds(250);
// An owner that keeps sending batches of this size is limited by its latency.
constexpr size_t kSaturatingBatch = 16;
// The work of gRPC for a unary call, which is many times the turn of a small read.
constexpr Duration kCallTime = std::chrono::microseconds(50);
// A sleeping loop wakes up to a millisecond late, which must not lengthen the pauses.
constexpr Duration kPauseCredit = milliseconds(1);
constexpr Duration kPauseMax = milliseconds(100);

// About the time that a loop needs for a large message with TLS.
Duration TransferTime(size_t bytes) { return std::chrono::nanoseconds(4 * bytes); }

}  // namespace

void Pauses::EndTurn(const Turn& turn, Account* account) {
  MonotonicTime now = turn.began + turn.took;
  // A pipeline's backlog can be in gRPC's buffers, so short turns always count. The credit spares
  // an owner that has few of them. They cause about as much work outside of the turn.
  if (IsShared(turn.owner, *account, turn.began) &&
      (turn.has_backlog || turn.took < kPauseCredit)) {
    Duration pause = std::min(turn.took + std::min(turn.took, 2 * kSharedTurn), kPauseMax);
    if (now < saturating_until_) pause = std::min(3 * (pause + kCallTime), kPauseMax);
    account->paused_until =
        std::max(account->paused_until, turn.began - kPauseCredit) + turn.took + pause;
  }
  account->AddLoad(turn.took + TransferTime(turn.large_bytes), now);
  auto requests = static_cast<int64_t>(std::max<size_t>(turn.requests, 1));
  account->present_until = std::min(
      std::max(account->present_until, now) + requests * kPresencePerRequest, now + kPresenceMax);
  if (turn.owner == lightest_owner_ || now >= lightest_.present_until ||
      account->load < lightest_.LoadAt(now)) {
    lightest_owner_ = turn.owner;
    lightest_ = *account;
    size_t batch = std::min(turn.requests + turn.waiting, 4 * kSaturatingBatch);
    if (batch >= kSaturatingBatch)
      saturating_until_ = std::max(saturating_until_, now + milliseconds(batch));
  }
}

void Pauses::AddResponse(size_t bytes, bool pauses, MonotonicTime now, Account* account) {
  account->AddLoad(TransferTime(bytes), now);
  if (!pauses) return;
  account->paused_until =
      std::min(std::max(account->paused_until, now) + TransferTime(bytes), now + kPauseMax);
}

void Pauses::AddWrite(Duration latency, MonotonicTime now, Account* account) {
  account->write_latency = std::max(std::min(latency, kPauseMax), account->write_latency * 7 / 8);
  account->paused_until = now + std::min(3 * account->write_latency, kPauseMax);
}

}  // namespace kvd::admission
