#include "server/group/maintenance/disk_watch.h"

#include <utility>

#include "proto/foundation/runtime/attempt.h"
#include "proto/foundation/runtime/running_loop.h"

namespace kvd::shard {

namespace {
constexpr Duration kInterval = milliseconds(100);
// While nothing is taken in, and there is room: then only others use it up.
constexpr Duration kIdleInterval = milliseconds(200);
// One that is due follows the last one at once, if there is room for it.
constexpr Duration kNextCompactionWithin = milliseconds(500);

// Waits for the file system.
storage::DiskReading ReadDisk(storage::Disk* disk, storage::DiskGuard::Action action,
                              uint64_t reserve_bytes) {
  using Action = storage::DiskGuard::Action;
  // A reserve that is too large is released and created again.
  if (action == Action::kReleaseReserve ||
      (action == Action::kCreateReserve && disk->ReserveBytes() > reserve_bytes))
    disk->ReleaseReserve();
  if (action == Action::kCreateReserve) disk->CreateReserve(reserve_bytes);
  storage::CompactionLoad compactions = disk->Compactions();
  return {disk->FreeBytes(), disk->ReserveBytes(), 0, compactions, disk->SizeBytes()};
}

}  // namespace

DiskWatch::DiskWatch(Loop* loop, Worker* worker, raft::HostSet* host, storage::Disk* disk,
                     const storage::DiskMarks& marks, std::function<void(bool)> reclaim)
    : loop_(loop),
      worker_(loop, worker),
      host_(host),
      disk_(disk),
      reclaim_(std::move(reclaim)),
      guard_(marks),
      taken_in_elsewhere_(host->size()) {
  for (size_t i = 0; i < host_->size(); ++i)
    host_->host(i)->on_taken_in = [this, i](uint64_t bytes) { NoteTakenIn(i, bytes); };
  MayWaitForDisk nobody_is_served_yet;
  Action action = guard_.Sample(ReadDisk(disk_, Action::kNone, marks.reserve_bytes));
  Take(ReadDisk(disk_, action, marks.reserve_bytes));
}

DiskWatch::~DiskWatch() {
  for (size_t i = 0; i < host_->size(); ++i) {
    if (host_->host(i) != nullptr) host_->host(i)->on_taken_in = nullptr;
  }
}

// Groups on other loops read the guard, and this loop alone changes it, while they stand still. So
// each has a part of what may come in before the next look.
void DiskWatch::NoteTakenIn(size_t host, uint64_t bytes) {
  if (!IsElsewhere(loop_)) {
    taken_in_ += bytes;
    if (guard_.NoteTakenIn(bytes)) Look();
    return;
  }
  uint64_t& taken_in = taken_in_elsewhere_[host];
  uint64_t limit = guard_.taken_in_max() / host_->size();
  bool looks = taken_in < limit && taken_in + bytes >= limit;
  taken_in += bytes;
  if (!looks) return;
  loop_->Post(lifetime_.Bind([this] { Look(); }));
}

uint64_t DiskWatch::PromisedBytes() const {
  return storage::kDiskBytesPerByte * host_->UnappliedBytes();
}

void DiskWatch::Look(Action action) {
  if (std::exchange(reading_, true)) return;
  for (uint64_t& taken_in : taken_in_elsewhere_) taken_in_ += std::exchange(taken_in, 0);
  active_ = std::exchange(taken_in_, 0) != 0;
  auto reading = std::make_shared<storage::DiskReading>();
  worker_.Run(
      [reading, action, disk = disk_, reserve_bytes = guard_.marks().reserve_bytes] {
        *reading = ReadDisk(disk, action, reserve_bytes);
        return false;
      },
      lifetime_.Bind([this, reading, action, promised = PromisedBytes()] {
        reading_ = false;
        // The reading may lack any of the bytes that were accepted while it was in progress.
        for (uint64_t& taken_in : taken_in_elsewhere_) taken_in_ += std::exchange(taken_in, 0);
        reading->promised_bytes = promised + storage::kDiskBytesPerByte * taken_in_;
        Action next = Take(*reading);
        if (next != Action::kNone && action == Action::kNone) Look(next);
      }));
}

DiskWatch::Action DiskWatch::Take(const storage::DiskReading& reading) {
  Action action = guard_.Sample(reading);
  bool idle = !active_ && guard_.state() == DiskState::kOk;
  timer_ =
      loop_->After(UntilNext(loop_->Now(), idle ? kIdleInterval : kInterval), [this] { Look(); });
  disk_->LimitCompactions(guard_.compaction_bytes());
  host_->SetDisk(guard_.state());
  if (!CompactionsMakeRoom()) reclaim_(guard_.state() != DiskState::kOk);
  return action;
}

bool DiskWatch::CompactionsMakeRoom() {
  if (disk_->Compactions().bytes != 0) compacted_ = loop_->Now();
  return guard_.compactions_lag() && loop_->Now() < compacted_ + kNextCompactionWithin;
}

}  // namespace kvd::shard
