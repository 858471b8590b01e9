#include "server/storage/engine/disk_guard.h"

#include <algorithm>

#include "proto/foundation/base/check.h"

namespace kvd::storage {
namespace {

constexpr uint64_t kMiB = 1 << 20;
// The MANIFESTs, the databases' own logs, the side files.
constexpr uint64_t kSmallFilesBytes = 8 * kMiB;
// Between two readings.
constexpr uint64_t kTakenInMin = 64 << 10;
constexpr uint64_t kTakenInMax = 4 * kMiB;

// a + b, or the largest number.
uint64_t Sum(uint64_t a, uint64_t b) { return a > ~uint64_t{0} - b ? ~uint64_t{0} : a + b; }
// a - b, or 0.
uint64_t Less(uint64_t a, uint64_t b) { return a - std::min(a, b); }

uint64_t Choose(uint64_t wanted, uint64_t most, uint64_t part, uint64_t least,
                uint64_t most_of_small) {
  if (wanted != 0) return wanted;
  return std::min(most, std::max(part, std::min(least, most_of_small)));
}

// A log file is allocated a tenth beyond its buffer.
uint64_t LogFileBytes(uint64_t log_buffer_bytes) {
  return log_buffer_bytes + log_buffer_bytes / 10;
}

}  // namespace

uint64_t FloorBytes(uint64_t write_buffer_bytes, uint64_t log_buffer_bytes) {
  return 3 * write_buffer_bytes + 3 * log_buffer_bytes + 2 * LogFileBytes(log_buffer_bytes) +
         kSmallFilesBytes;
}

uint64_t ReserveBytesMin(uint64_t floor_bytes, uint64_t log_buffer_bytes) {
  return floor_bytes + 3 * log_buffer_bytes + LogFileBytes(log_buffer_bytes);
}

DiskMarks ChooseMarks(const DiskMarks& wanted, uint64_t log_buffer_bytes, uint64_t disk_bytes) {
  DiskMarks marks = wanted;
  marks.low_water_bytes =
      Choose(wanted.low_water_bytes, 1024 * kMiB, disk_bytes / 20, 128 * kMiB, disk_bytes / 8);
  marks.reserve_bytes =
      Choose(wanted.reserve_bytes, 256 * kMiB, disk_bytes / 50, 64 * kMiB, disk_bytes / 16);
  marks.low_water_bytes = std::max(marks.low_water_bytes, marks.floor_bytes);
  marks.reserve_bytes =
      std::max(marks.reserve_bytes, ReserveBytesMin(marks.floor_bytes, log_buffer_bytes));
  return marks;
}

uint64_t DiskGuard::needed_bytes() const {
  uint64_t missing = Less(marks_.reserve_bytes, reading_.reserve_bytes);
  uint64_t data = marks_.low_water_bytes + marks_.low_water_bytes / 4 + missing;
  return reading_.promised_bytes + std::max(data + reading_.compactions.bytes,
                                            Less(NextCompactionNeeds(), reading_.reserve_bytes));
}

uint64_t DiskGuard::NextCompactionNeeds() const {
  return Sum(marks_.floor_bytes + marks_.floor_bytes / 4, reading_.compactions.next_bytes);
}

DiskGuard::Action DiskGuard::Sample(const DiskReading& reading) {
  reading_ = reading;
  taken_in_bytes_ = 0;
  // Of a reserve that was made with a larger --disk-reserve-mb the rest is room for nobody until it
  // is given back.
  uint64_t held = std::min(reading.reserve_bytes, marks_.reserve_bytes);
  bool too_large = reading.reserve_bytes > marks_.reserve_bytes + marks_.reserve_bytes / 8;
  const CompactionLoad& compactions = reading.compactions;
  uint64_t all = Less(Sum(reading.free_bytes, held), reading.promised_bytes);
  uint64_t all_later = Sum(all, compactions.written_bytes);
  uint64_t beyond = Less(all, Sum(marks_.reserve_bytes, compactions.bytes));
  uint64_t mark = marks_.low_water_bytes;
  if (state_ != DiskState::kOk) mark += marks_.low_water_bytes / 4;
  uint64_t floor = marks_.floor_bytes;
  if (state_ == DiskState::kCritical) floor += marks_.floor_bytes / 4;
  uint64_t above = AboveFloor(Sum(reading.free_bytes, held), floor);
  bool ok = beyond >= mark && all_later >= NextCompactionNeeds();
  state_ = ok ? DiskState::kOk : above == 0 ? DiskState::kCritical : DiskState::kLow;
  short_for_compactions_ =
      state_ == DiskState::kLow && Less(all_later, marks_.reserve_bytes) >= mark;
  if (state_ == DiskState::kOk) {
    spare_bytes_ = std::min(beyond - marks_.low_water_bytes, all_later - NextCompactionNeeds());
    return held < marks_.reserve_bytes || too_large ? Action::kCreateReserve : Action::kNone;
  }
  spare_bytes_ = above;
  if (too_large) return Action::kCreateReserve;
  bool near_end = AboveFloor(reading.free_bytes, marks_.floor_bytes) == 0;
  return near_end && held != 0 ? Action::kReleaseReserve : Action::kNone;
}

// Compactions are let begin if they leave half of the floor: while they run, that is enough for
// deletes to go on. What they have written is free again once they end.
uint64_t DiskGuard::AboveFloor(uint64_t bytes, uint64_t floor) const {
  uint64_t under_way = reading_.compactions.bytes;
  uint64_t left = Less(bytes, Sum(reading_.promised_bytes, under_way));
  return Less(Sum(left, 1), under_way == 0 ? floor : floor / 2);
}

bool DiskGuard::NoteTakenIn(uint64_t bytes) {
  taken_in_bytes_ += bytes;
  return taken_in_bytes_ >= taken_in_max();
}

uint64_t DiskGuard::taken_in_max() const {
  return std::clamp(spare_bytes_ / (2 * kDiskBytesPerByte), kTakenInMin, kTakenInMax);
}

bool DiskGuard::Fits(uint64_t bytes) const {
  KVD_CHECK(state_ == DiskState::kOk);
  return spare_bytes_ / kDiskBytesPerByte >= Sum(taken_in_bytes_, bytes);
}

uint64_t DiskGuard::compaction_bytes() const {
  // Short of room, the buffers are kept small: half of the floor is enough for them, if deletes
  // have ended.
  uint64_t floor = marks_.floor_bytes;
  uint64_t left = state_ == DiskState::kOk    ? floor
                  : state_ == DiskState::kLow ? floor + floor / 4
                                              : floor / 2;
  return Less(reading_.free_bytes, left);
}

}  // namespace kvd::storage
