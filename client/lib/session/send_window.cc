#include "client/lib/session/send_window.h"

#include <algorithm>

#include "proto/foundation/base/check.h"

namespace kvd::client {

void SendWindow::Sent(size_t bytes) {
  ++calls_;
  bytes_ += bytes;
}

void SendWindow::Left(size_t bytes) {
  KVD_CHECK(calls_ > 0 && bytes_ >= bytes);
  --calls_;
  bytes_ -= bytes;
}

void SendWindow::NoteAnswer(MonotonicTime sent_at, MonotonicTime now) {
  answered_at_ = now;
  if (now - sent_at > attempt_timeout_ / 2) return NoteTimeout(sent_at, now);
  if (now - sent_at > attempt_timeout_ / 4 || ++quick_answers_ < calls_max_) return;
  quick_answers_ = 0;
  // After a stall, a small window would keep the throughput low while the backlog grows.
  size_t restored = std::min(2 * calls_max_, kCallsAtFirst);
  calls_max_ = std::clamp(calls_max_ + calls_max_ / 8, restored, kCallsMax);
}

void SendWindow::NoteTimeout(MonotonicTime sent_at, MonotonicTime now) {
  if (sent_at <= halved_at_) return;
  halved_at_ = now;
  quick_answers_ = 0;
  calls_max_ = std::max(calls_max_ / 2, kCallsMin);
}

}  // namespace kvd::client
