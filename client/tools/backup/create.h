// Adds a backup to a directory, which the caller has locked.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "client/lib/connection/any_store.h"
#include "client/tools/backup/directory/data_checker.h"
#include "proto/archive/catalog.h"

namespace kvd::backup {

// An interrupted backup can be resumed for at least so long.
inline constexpr uint64_t kPinSeconds = 3600;

struct CreateOptions {
  std::string directory;
  Archive archive;  // of that directory; with a key, new backups are encrypted
  bool full = false;
  uint64_t discarded_at = 0;    // not 0: backs up these discarded keys, into an empty directory
  uint64_t keep_history_s = 0;  // for the next incremental backup
  std::function<void(const std::string&)> note;  // tells why a backup is full, or resumed
  std::function<void(uint64_t rows, uint64_t bytes)> progress;
  // Connects anew, to these addresses before the user's own. Thread-safe.
  std::function<client::AnyStore(std::vector<std::string> first)> connect;
  // Shared by copies of the options, so that a continuous archive reads each file once.
  std::shared_ptr<DataChecker> checker = std::make_shared<DataChecker>();
  uint64_t every_s = 0;  // seconds until the next backup, for health checks; 0: unknown
};

// Finishes a partial backup if it can, and then makes one as of now: an incremental one if the
// newest chain is complete, belongs to the cluster's history, and the cluster still has the changes
// since. Returns these one or two.
absl::StatusOr<std::vector<Link>> Create(client::AnyStore* stores, const CreateOptions& options);

}  // namespace kvd::backup
