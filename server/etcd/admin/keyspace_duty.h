// What a store that serves etcd's API does by itself: it has the keyspace made, looks whether its
// group has a leader, and compacts. Several stores may do so at once. Lives on the store's loop.
#pragma once

#include <memory>

#include "server/etcd/admin/auto_compaction.h"
#include "server/etcd/admin/store_port.h"

namespace kvd::etcd {

class KeyspaceDuty {
 public:
  // Both outlive it.
  KeyspaceDuty(KeyspaceClient* client, StorePort* store, const AutoCompaction& compaction)
      : client_(client), store_(store), store_rule_(compaction) {}

  void Start();
  void Stop() { timer_.reset(); }
  // From the last successful poll.
  const wire::EtcdAnswer::Status& status() const { return status_; }

 private:
  void Tick();
  void Look();
  void Prepare();
  void TakeSettings(const kvd::v1::ListSettingsResponse& settings);
  void Complain(const absl::Status& status);

  KeyspaceClient* const client_;
  StorePort* const store_;
  const AutoCompaction store_rule_;
  CompactionSchedule compaction_{store_rule_};
  std::unique_ptr<Timer> timer_;
  wire::EtcdAnswer::Status status_;
  bool looking_ = false;
  bool preparing_ = false;
  MonotonicTime open_at_ = kLongAgo;  // when the keyspace last answered
  MonotonicTime next_complaint_;
};

}  // namespace kvd::etcd
