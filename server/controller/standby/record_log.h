// Logs changes of a MessageMachine's record, one at a time. Each change is computed from the logged
// record when its turn comes. Lives on the store's loop.
#pragma once

#include <deque>
#include <functional>
#include <utility>

#include "server/controller/role/machine_log.h"
#include "server/controller/standby/stable_bytes.h"
#include "server/controller/standby/standby_rules.h"

namespace kvd::node {

template <class Machine, class Record>
class RecordLog {
 public:
  // An error refuses the change.
  using Change = std::function<absl::Status(Record*)>;

  // All outlive it. `group` is the controller's.
  RecordLog(Loop* loop, shard::DataGroup* group, const Machine* machine,
            const shardctrler::State* cluster)
      : group_(group), machine_(machine), log_(loop, group, cluster) {}
  ~RecordLog() { stopped_ = true; }

  const Record& record() const { return machine_->record(); }
  bool idle() const { return queue_.empty(); }

  // Calls `done` once, at the latest from the destructor. A change that leaves the record as it is
  // is not logged.
  void Update(Change change, MachineLog::Done done = nullptr) {
    queue_.emplace_back(std::move(change), std::move(done));
    if (queue_.size() == 1 && !finishing_) Next();
  }

 private:
  void Next() {
    absl::Status status = absl::UnavailableError("the controller's leader has changed");
    if (stopped_ || !group_->ready()) return Finish(status);
    Record changed = record();
    status = queue_.front().first(&changed);
    const std::string bytes = StableBytes(changed);
    if (!status.ok() || bytes == StableBytes(record())) return Finish(status);
    if constexpr (std::is_same_v<Record, StandbyRecord>) CheckTransition(record(), changed);
    log_.Propose(Machine::kByte + bytes, std::bind_front(&RecordLog::Finish, this));
  }

  void Finish(const absl::Status& status) {
    MachineLog::Done done = std::move(queue_.front().second);
    queue_.pop_front();
    finishing_ = true;
    if (done) done(status);
    finishing_ = false;
    if (!queue_.empty()) Next();
  }

  shard::DataGroup* const group_;
  const Machine* const machine_;
  std::deque<std::pair<Change, MachineLog::Done>> queue_;
  bool finishing_ = false;
  bool stopped_ = false;
  MachineLog log_;  // last: its destructor calls back, with errors
};

}  // namespace kvd::node
