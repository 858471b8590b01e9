// The latest attempts that a coordinator has started, for timelines. No decision depends on it.
#pragma once

#include <map>
#include <string>

#include "mapreduce/coordinator/state/types.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::jobs {

class AttemptLog {
 public:
  struct Record {
    AttemptId id;
    StoreId store;
    MonotonicTime start;
    bool retry = false;
    bool speculative = false;
    JobState state = JobState::kRunning;
    MonotonicTime end;  // unless it is running
    std::string error;
  };

  void Start(const Record& record) {
    if (records_.size() == kRecordsMax) records_.erase(records_.begin());
    records_.emplace(record.id.number, record);
  }

  // Only the first end of an attempt counts.
  void End(const AttemptId& id, JobState state, MonotonicTime now, const std::string& error = "") {
    auto it = records_.find(id.number);
    if (it == records_.end() || it->second.state != JobState::kRunning) return;
    it->second.state = state;
    it->second.end = now;
    it->second.error = error.substr(0, kErrorBytesMax);
  }

  // By attempt number, which is the order of their starts.
  const std::map<uint64_t, Record>& records() const { return records_; }

 private:
  static constexpr size_t kRecordsMax = 5'000;
  static constexpr size_t kErrorBytesMax = 200;

  std::map<uint64_t, Record> records_;
};

}  // namespace kvd::jobs
