#include "server/group/maintenance/disk_watch.h"

#include <utility>

#include "proto/foundation/runtime/running_loop.h"

namespace kvd::shard {

namespace {
constexpr Duration kInterval = milliseconds(100);
// While nothing is taken in, and there is room: then only others use it up.
constexpr Duration kIdleInterval = milliseconds(200);
// One that is due follows the last one at once, if there is room for it.
constexpr Duration kNextCompactionWithin = milliseconds(500);
}  // namespace

DiskWatch::DiskWatch(Loop* loop, raft::HostSet* host, storage::Disk* disk,
                     const storage::DiskMarks& marks, std::function<void(bool)> reclaim)
    : loop_(loop),
      host_(host),
      disk_(disk),
      reclaim_(std::move(reclaim)),
      guard_(marks),
      taken_in_elsewhere_(host->size()) {
  for (size_t i = 0; i < host_->size(); ++i)
    host_->host(i)->on_taken_in = [this, i](uint64_t bytes) { NoteTakenIn(i, bytes); };
  Look();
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
    taken_in_ = true;
    if (guard_.NoteTakenIn(bytes)) Look();
    return;
  }
  uint64_t& taken_in = taken_in_elsewhere_[host];
  uint64_t limit = guard_.taken_in_max() / host_->size();
  bool looks = taken_in < limit && taken_in + bytes >= limit;
  taken_in += bytes;
  if (!looks) return;
  loop_->Post([this, alive = std::weak_ptr<bool>(alive_)] {
    if (!alive.expired()) Look();
  });
}

storage::DiskReading DiskWatch::Read() const {
  storage::CompactionLoad compactions = disk_->Compactions();
  return {disk_->FreeBytes(), disk_->ReserveBytes(),
          storage::kDiskBytesPerByte * host_->UnappliedBytes(), compactions};
}

void DiskWatch::Look() {
  using Action = storage::DiskGuard::Action;
  for (uint64_t& taken_in : taken_in_elsewhere_)
    taken_in_ = std::exchange(taken_in, 0) != 0 || taken_in_;
  bool idle = !taken_in_ && guard_.state() == DiskState::kOk;
  taken_in_ = false;
  Duration interval = idle ? kIdleInterval : kInterval;
  timer_ = loop_->After(UntilNext(loop_->Now(), interval), [this] { Look(); });
  Action action = guard_.Sample(Read());
  if (action != Action::kNone) {
    // A reserve that is too large can't be made smaller but by beginning anew.
    bool too_large = disk_->ReserveBytes() > guard_.marks().reserve_bytes;
    if (action == Action::kReleaseReserve || too_large) disk_->ReleaseReserve();
    if (action == Action::kCreateReserve) disk_->CreateReserve(guard_.marks().reserve_bytes);
    guard_.Sample(Read());
  }
  disk_->LimitCompactions(guard_.compaction_bytes());
  host_->SetDisk(guard_.state());
  if (!CompactionsMakeRoom()) reclaim_(guard_.state() != DiskState::kOk);
}

bool DiskWatch::CompactionsMakeRoom() {
  if (disk_->Compactions().bytes != 0) compacted_ = loop_->Now();
  return guard_.compactions_lag() && loop_->Now() < compacted_ + kNextCompactionWithin;
}

}  // namespace kvd::shard
