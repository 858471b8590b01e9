// Runs backup tasks on the stores, in turn. Blocks; thread-safe.
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/lib/connection/any_store.h"
#include "kvd/internal/v1/backup_tasks.pb.h"

namespace kvd::backup {

class StoreTasks {
 public:
  using Result = absl::StatusOr<internal::v1::BackupTaskResult>;
  // Returns a connection that tries these addresses before the user's own.
  using Connect = std::function<std::unique_ptr<client::AnyStore>(std::vector<std::string> first)>;

  static absl::StatusOr<std::shared_ptr<StoreTasks>> Create(const Connect& connect);

  // Sets the task's ID. A task that names its store is tried once. Any other is repeated at the
  // next store: after a refusal until all have refused it, and while a store or the
  // target is unavailable for three times the connection's timeout.
  Result Run(internal::v1::BackupTask task);
  // Run no longer chooses the store, unless it is the last one. Not thread-safe.
  void Exclude(uint64_t store_id);
  // Limits the bytes per second that each store reads for the tasks; 0: no limit. Not thread-safe.
  void LimitRate(uint64_t bytes_per_second) { bytes_per_second_ = bytes_per_second; }

  // Of all stores, also the excluded ones.
  std::vector<uint64_t> store_ids() const;
  // For other calls.
  client::AnyStore* stores() const { return own_.get(); }

 private:
  struct Member {
    uint64_t id = 0;
    std::string address;
    // Another store forwards the tasks if this one is unreachable from here.
    std::unique_ptr<client::AnyStore> connection;
    std::atomic<client::AnyStore::Time> avoided_until = {};
    std::atomic<client::AnyStore::Time> frozen_until = {};  // its tasks fail at once
  };

  // Repeats the call while the task is running, unless the store that runs it freezes.
  Result RunOnce(const internal::v1::BackupTask& task, client::AnyStore* stores);
  Member* Next();

  std::unique_ptr<client::AnyStore> own_;
  std::deque<Member> members_;
  std::vector<Member*> usable_;
  std::atomic<size_t> turn_ = 0;
  uint64_t bytes_per_second_ = 0;
};

// FAILED_PRECONDITION in place of an older store's UNIMPLEMENTED.
absl::Status WithVersionAdvice(const absl::Status& status);

}  // namespace kvd::backup
