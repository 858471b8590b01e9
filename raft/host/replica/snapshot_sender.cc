#include "raft/host/replica/snapshot_sender.h"

#include <algorithm>

#include "proto/foundation/encoding/crc32c.h"

namespace kvd::raft {

namespace {
constexpr Duration kSendInterval = milliseconds(20);
}  // namespace

SnapshotSender::SnapshotSender(Loop* loop, Transport* transport, const SnapshotOptions& options,
                               StoreId to, SnapshotChunk header,
                               std::unique_ptr<SnapshotReader> reader,
                               std::function<void(bool)> done)
    : loop_(loop),
      transport_(transport),
      options_(options),
      to_(to),
      header_(std::move(header)),
      reader_(std::move(reader)),
      done_(std::move(done)),
      allowed_at_(loop->Now()),
      last_progress_(loop->Now()),
      last_sent_(loop->Now()),
      went_back_(loop->Now()) {
  reader_->on_there = [this] { SendMore(); };
  timer_ = loop_->After(Duration::zero(), [this] { OnTimer(); });
}

CopyProgress SnapshotSender::progress() const {
  return {.group = header_.group,
          .to = to_,
          .bytes = offsets_[std::min<size_t>(acked_, offsets_.size() - 1)],
          .initial_bytes = reader_->total_bytes(),
          .total_bytes = end_ ? offsets_.back() : reader_->total_bytes(),
          .elapsed = loop_->Now() - begun_,
          .stalled_for = loop_->Now() - advanced_at_};
}

void SnapshotSender::OnAck(const SnapshotAck& ack) {
  if (ack.snapshot_id != header_.snapshot_id || !done_ || rejected_) return;
  if (ack.installed) {
    if (end_) acked_ = *end_ + 1;
    return Finish(true);
  }
  if (ack.reject) {
    // The receiver may be busy with another replica's snapshot, and the next offer follows at once.
    rejected_ = true;
    timer_ = loop_->After(options_.resend_after / 2, [this] { Finish(false); });
    return;
  }
  if (ack.next_sequence > acked_) advanced_at_ = loop_->Now();
  // One that has all but the last chunk, and answers that again and again, is putting the snapshot
  // in the place of its state, however long that takes.
  bool installing = end_ && ack.next_sequence == *end_;
  if (ack.next_sequence > acked_ || installing) {
    acked_ = std::max(acked_, ack.next_sequence);
    last_progress_ = loop_->Now();
  }
  // Late, or of a receiver that lost what it had (it restarted). Only silence tells: to go back for
  // every late answer would send a window for each, and get as many answers.
  auto now = loop_->Now();
  if (ack.next_sequence < acked_ &&
      now - std::max(last_progress_, went_back_) >= options_.resend_after) {
    went_back_ = now;
    acked_ = next_ = ack.next_sequence;
    end_sent_ = false;
  }
  SendMore();
}

void SnapshotSender::SendMore() {
  if (!done_ || rejected_) return;
  size_t window = acked_ == 0 ? 1 : options_.window_chunks;
  while (!end_sent_ && next_ < acked_ + window && loop_->Now() >= allowed_at_) {
    auto chunk = reader_->Read(next_);
    if (!chunk.ok()) return Finish(false);
    if (chunk->awaited) return;
    SnapshotChunk out = header_;
    out.sequence = next_++;
    out.crc32c = Crc32c(chunk->data);
    out.last = end_sent_ = chunk->last;
    if (chunk->last) end_ = out.sequence;
    bytes_sent_ += chunk->data.size();
    if (next_ == offsets_.size()) offsets_.push_back(offsets_.back() + chunk->data.size());
    auto cost = Duration(static_cast<int64_t>(static_cast<double>(chunk->data.size()) * 1e9 /
                                              static_cast<double>(rate_)));
    // The time until the timer fires is not lost.
    allowed_at_ = std::max(allowed_at_, loop_->Now() - kSendInterval) + cost;
    last_sent_ = loop_->Now();
    out.data = std::move(chunk->data);
    transport_->SendChunk(to_, std::move(out));
  }
}

Duration SnapshotSender::TransferTime() const {
  constexpr uint64_t kBytesPerMillisecondMin = 64;
  // A new replica often misses the first chunk, which travels alone and is cheap to repeat.
  constexpr uint64_t kRepeatableBytes = 512 << 10;
  if (acked_ + 1 >= offsets_.size()) return Duration::zero();
  const uint64_t bytes = offsets_[acked_ + 1] - offsets_[acked_];
  if (acked_ == 0 && bytes <= kRepeatableBytes) return Duration::zero();
  return milliseconds(bytes / kBytesPerMillisecondMin);
}

void SnapshotSender::OnTimer() {
  auto now = loop_->Now() - TransferTime();
  if (now - last_progress_ >= options_.give_up_after) return Finish(false);
  if (now - std::max(last_sent_, last_progress_) >= options_.resend_after) {
    next_ = acked_;
    end_sent_ = false;
  }
  SendMore();
  if (!done_) return;
  timer_ = loop_->After(kSendInterval, [this] { OnTimer(); });
}

void SnapshotSender::Finish(bool installed) {
  if (!done_) return;
  timer_.reset();
  // The owner destroys this sender in `done`.
  auto done = std::move(done_);
  done_ = nullptr;
  done(installed);
}

}  // namespace kvd::raft
