// Streams one snapshot to one follower: a window of chunks ahead of the acknowledgements, repeated
// when an answer is overdue, resumed where the receiver says, within a byte rate.
// Lives on the host's loop.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "proto/foundation/runtime/loop.h"
#include "raft/catchup/copy_progress.h"
#include "raft/host/replica/state_machine.h"
#include "raft/transport/transport.h"

namespace kvd::raft {

struct SnapshotOptions {
  size_t window_chunks = 8;
  Duration resend_after = milliseconds(1000);
  // Without progress for this long the attempt has failed; the leader probes again.
  Duration give_up_after = milliseconds(15000);
  // Until SnapshotSender::set_rate is called.
  uint64_t bytes_per_second = 48 << 20;
};

class SnapshotSender {
 public:
  // `header` is a chunk with everything but sequence, data, checksum. `done(installed)` is called
  // once, never from the constructor.
  SnapshotSender(Loop* loop, Transport* transport, const SnapshotOptions& options, StoreId to,
                 SnapshotChunk header, std::unique_ptr<SnapshotReader> reader,
                 std::function<void(bool installed)> done);

  void OnAck(const SnapshotAck& ack);
  Index index() const { return header_.meta.index; }
  void set_rate(uint64_t bytes_per_second) { rate_ = bytes_per_second; }
  CopyProgress progress() const;
  // The bytes sent since the last call, including repeated chunks.
  uint64_t TakeBytesSent() { return std::exchange(bytes_sent_, 0); }

 private:
  void SendMore();
  void OnTimer();
  // The time that a slow link may need for the oldest unacknowledged chunk.
  Duration TransferTime() const;
  void Finish(bool installed);

  Loop* const loop_;
  Transport* const transport_;
  const SnapshotOptions options_;
  const StoreId to_;
  const SnapshotChunk header_;
  const std::unique_ptr<SnapshotReader> reader_;
  std::function<void(bool)> done_;
  uint64_t next_ = 0;   // to send
  uint64_t acked_ = 0;  // all before are held by the receiver
  bool end_sent_ = false;
  std::optional<uint64_t> end_;  // the last chunk, once it was read
  uint64_t bytes_sent_ = 0;
  std::vector<uint64_t> offsets_ = {0};  // of each chunk read so far, and of the next one
  uint64_t rate_ = options_.bytes_per_second;
  const MonotonicTime begun_ = loop_->Now();
  MonotonicTime advanced_at_ = begun_;  // unlike last_progress_, not during the installation
  bool rejected_ = false;
  MonotonicTime allowed_at_;  // by the byte rate
  MonotonicTime last_progress_;
  MonotonicTime last_sent_;
  MonotonicTime went_back_;  // to what the receiver wants again
  std::unique_ptr<Timer> timer_;
};

}  // namespace kvd::raft
