#include "tests/sim/harness/sim_log_store.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"

namespace kvd::sim {

// Only whether a piece was fetched matters, not what is in it.
class SimLogStore::ColdLog : public PieceSource {
 public:
  int ReadPiece(uint64_t, size_t, std::string*) const override { return 0; }
};

SimLogStore::SimLogStore(SimLoop* loop, LogDisk* disk, const DiskFaults& faults)
    : loop_(loop), disk_(disk), faults_(faults), cold_(std::make_shared<ColdLog>()) {}

const raft::EntryPtr* LogDisk::Group::Find(Index index) const {
  auto it = entries.find(index);
  return it == entries.end() || damaged.contains(index) ? nullptr : &it->second.entry;
}

void LogDisk::Apply(const raft::LogWrite& w) {
  ++count;
  Group& group = groups[w.group];
  raft::GroupRecord& record = group.record;
  auto erase = [&](Index from, Index end) {
    group.entries.erase(group.entries.lower_bound(from), group.entries.lower_bound(end));
    group.damaged.erase(group.damaged.lower_bound(from), group.damaged.lower_bound(end));
  };
  constexpr Index kEnd(~uint64_t{0});
  if (w.reset) {
    erase(Index(), kEnd);
    group.retained = {};
    record.replica = w.replica;
    record.removed = false;
    record.start = *w.reset;
    record.last = w.reset->index;
    record.last_term = w.reset->term;
  }
  if (w.hard_state) record.hard_state = *w.hard_state;
  if (!w.entries.empty()) {
    erase(w.entries.front()->index, kEnd);
    Term previous = w.previous;
    for (const raft::EntryPtr& entry : w.entries) {
      group.entries[entry->index] = {entry, previous};
      previous = entry->term;
    }
    record.last = w.entries.back()->index;
    record.last_term = previous;
  }
  for (const raft::Suspect& repair : w.repairs) {
    group.entries[repair.entry->index] = repair;
    group.damaged.erase(repair.entry->index);
  }
  if (w.truncate) {
    record.start = *w.truncate;
    group.retained = w.retained;
    erase(Index(), w.retained.StartOr(w.truncate->index) + 1);
  }
  if (w.removed) record.removed = true;
}

absl::StatusOr<std::vector<raft::GroupLog>> SimLogStore::Load() {
  std::vector<raft::GroupLog> logs;
  for (const auto& [id, group] : disk_->groups) {
    raft::FoundLog found;
    found.entries = group.entries;
    for (Index damaged : group.damaged) found.entries.erase(damaged);
    found.entries[Index()].entry =
        std::make_shared<raft::Entry>(raft::EncodeRetained(group.retained, group.record.start));
    auto log = raft::VerifyLog(id, group.record, found);
    if (!log.ok()) return log.status();
    logs.push_back(*std::move(log));
  }
  return logs;
}

void SimLogStore::Write(Loop* loop, std::vector<raft::LogWrite> writes, Task done) {
  pending_.push_back({loop, std::move(writes), std::move(done)});
  if (pending_.size() == 1) Start();
}

void SimLogStore::Start() {
  OutsideOfLoops disk;
  auto& random = loop_->random();
  Duration took = faults_.sync_min +
                  Duration(static_cast<int64_t>(random.Below(
                      static_cast<uint64_t>((faults_.sync_max - faults_.sync_min).count()) + 1)));
  if (random.Chance(faults_.slow_chance))
    took = milliseconds(random.Between(50, disk_->slowest.count()));
  took += disk_->slowed;
  for (const raft::LogWrite& write : pending_.front().writes) {
    for (const raft::EntryPtr& entry : write.entries)
      took += TimeToTransfer(entry->Bytes(), faults_.bytes_per_second);
  }
  timer_ = loop_->After(took, [this] { Complete(); });
}

void SimLogStore::Complete() {
  auto finished = std::move(timer_);  // it is running
  if (disk_->paused) {
    OutsideOfLoops disk;
    timer_ = loop_->After(milliseconds(10), [this] { Complete(); });
    return;
  }
  Pending done = std::move(pending_.front());
  pending_.pop_front();
  for (const raft::LogWrite& write : done.writes) disk_->Apply(write);
  if (!pending_.empty()) Start();
  done.loop == loop_ ? done.done() : done.loop->Post(std::move(done.done));
}

bool SimLogStore::IsThere(GroupId group, Index index) const {
  // Some entries side by side are in one piece of a file.
  constexpr uint64_t kEntryBytes = 20'000;
  uint64_t place = Random(group.value() << 40 | index.value()).Below(1000);
  if (static_cast<double>(place) >= faults_.cold * 1000) return true;
  Attempt* attempt = Attempt::Current();
  // The simulated store would wait for its disk.
  if (attempt == nullptr) KVD_CHECK_MSG(!IsHeldUpByDisk(), absl::StrCat("entry ", index.value()));
  uint64_t offset = group.value() << 50 | index.value() * kEntryBytes;
  if (attempt == nullptr || attempt->Find(cold_.get(), offset, 1) != nullptr) return true;
  attempt->Miss(cold_, offset, 1);
  ++fetches_;
  return false;
}

std::vector<raft::EntryPtr> SimLogStore::Read(GroupId group, Index from, Index end,
                                              size_t bytes_max) const {
  std::vector<raft::EntryPtr> out;
  auto found = disk_->groups.find(group);
  if (found == disk_->groups.end()) return out;
  size_t bytes = 0;
  for (Index i = from; i < end; i = i + 1) {
    const raft::EntryPtr* entry = found->second.Find(i);
    if (entry == nullptr || !IsThere(group, i)) break;
    bytes += (*entry)->Bytes();
    if (!out.empty() && bytes > bytes_max) break;
    out.push_back(*entry);
  }
  return out;
}

void SimLogStore::Crash(Random& random) {
  timer_.reset();
  size_t survivors = pending_.empty() ? 0 : random.Below(pending_.size() + 1);
  for (size_t i = 0; i < survivors; ++i) {
    for (const raft::LogWrite& write : pending_[i].writes) disk_->Apply(write);
  }
  pending_.clear();
}

}  // namespace kvd::sim
