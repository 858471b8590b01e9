#include "server/backup/agent/scan_task.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/budget.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/timestamp_text.h"

namespace kvd::backup {
namespace {

// A failure repeats at most this much work.
constexpr Duration kTaskDuration = std::chrono::seconds(10);
constexpr Duration kSettleTimeout = std::chrono::seconds(3);
constexpr Duration kClockRequestInterval = milliseconds(250);

uint64_t TaskBytes() { return Budget(uint64_t{256} << 20, 32 << 10); }

// Each step opens the SST files again.
uint64_t StepBytes(uint64_t bytes_per_second) {
  uint64_t most = Budget(uint64_t{32} << 20, 4 << 10);
  return bytes_per_second == 0 ? most : std::clamp<uint64_t>(bytes_per_second / 2, 1, most);
}

}  // namespace

ScanTask::ScanTask(Loop* loop, const LocalReplicas* replicas, const TaskRequest& request,
                   Archive archive)
    : loop_(loop),
      replicas_(replicas),
      after_(request.copy().after()),
      at_(request.has_copy() ? request.copy().timestamp() : request.hash().timestamp()),
      step_bytes_(StepBytes(request.bytes_per_second())),
      began_(loop->Now()),
      advanced_at_(began_) {
  part_ = request.has_copy() ? request.copy().part() : request.hash().part();
  if (request.has_copy())
    writer_.emplace(std::move(archive), request.copy(), loop->random().Next());
}

KeyRange ScanTask::Remaining() const {
  return {std::max(part_.keys().start(), part_.next_key()), part_.keys().end()};
}

absl::StatusOr<bool> ScanTask::BeforeStep() {
  closing_ = part_.done() ||
             (advanced_ && (bytes_ >= TaskBytes() || loop_->Now() - began_ >= kTaskDuration));
  if (closing_) return true;
  auto opened = replicas_->Open(Remaining(), after_ ? after_ : at_, at_);
  if (opened.ok() && opened->has_value()) {
    view_ = *std::move(opened);
    unconfirmed_ = view_->source;
    return true;
  }
  if (opened.ok() && loop_->Now() - advanced_at_ < kSettleTimeout) {
    if (loop_->Now() < next_clock_request_) return false;
    next_clock_request_ = loop_->Now() + kClockRequestInterval;
    replicas_->AdvanceClock(Remaining().start, at_);
    return false;
  }
  closing_ = advanced_;
  if (closing_) return true;
  if (!opened.ok()) return opened.status();
  return absl::UnavailableError(absl::StrCat("the group of the key ", Printable(Remaining().start),
                                             " has not reached ", TimeText(at_)));
}

absl::StatusOr<uint64_t> ScanTask::Read() {
  ReplicaView view = *std::exchange(view_, std::nullopt);
  ViewReader reader(view, step_bytes_, part_.mutable_hash(), [this](std::string_view rows) {
    return writer_ ? writer_->Add(rows) : absl::OkStatus();
  });
  auto next = after_ ? reader.ReadChanges(after_, at_, Timestamp(part_.next_after()))
                     : reader.ReadKeys(at_);
  if (!next.ok()) return next.status();
  if (writer_ && reader.etcd_leases()) writer_->NoteEtcdLeases();
  bytes_ += reader.bytes();
  part_.set_done(next->end && view.range.end == part_.keys().end());
  part_.set_next_key(next->end ? view.range.end : next->key);
  part_.set_next_after(next->after.value());
  return reader.bytes();
}

absl::StatusOr<uint64_t> ScanTask::Step() {
  if (!closing_) return Read();
  done_ = true;
  absl::Status closed = writer_ ? writer_->Close(&part_) : absl::OkStatus();
  if (!closed.ok()) return closed;
  return 0;
}

absl::Status ScanTask::AfterStep(const absl::Status& status) {
  if (!unconfirmed_) return status;
  advanced_ = true;
  advanced_at_ = loop_->Now();
  next_clock_request_ = kLongAgo;
  return replicas_->Confirm(*std::exchange(unconfirmed_, std::nullopt), status);
}

}  // namespace kvd::backup
