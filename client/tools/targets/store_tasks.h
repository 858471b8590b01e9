// Runs backup tasks on the stores, in turn. Blocks; thread-safe.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/lib/connection/any_store.h"
#include "kvd/internal/v1/backup_tasks.pb.h"

namespace kvd::backup {

class StoreTasks {
 public:
  struct Member {
    uint64_t id = 0;
    std::string address;
  };
  // Returns a connection that tries these addresses before the user's own.
  using Connect = std::function<std::unique_ptr<client::AnyStore>(std::vector<std::string> first)>;

  static absl::StatusOr<std::shared_ptr<StoreTasks>> Create(const Connect& connect);

  // Sets the task's ID. Repeats it at other stores while a store or the target is unavailable: for
  // three times the connection's timeout, or once for a task that names its store.
  absl::StatusOr<internal::v1::BackupTaskResult> Run(internal::v1::BackupTask task);

  const std::vector<Member>& members() const { return members_; }
  // For other calls.
  client::AnyStore* stores() const { return own_.get(); }

 private:
  std::unique_ptr<client::AnyStore> own_;
  std::vector<Member> members_;
  std::vector<std::unique_ptr<client::AnyStore>> connections_;  // each prefers another store
  std::atomic<size_t> next_ = 0;
};

// FAILED_PRECONDITION in place of an older store's UNIMPLEMENTED.
absl::Status WithVersionAdvice(const absl::Status& status);

}  // namespace kvd::backup
