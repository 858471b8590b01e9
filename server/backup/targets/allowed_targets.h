// The targets that the operator has allowed with --backup-target. Thread-safe.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <vector>

#include "proto/archive/object_store.h"
#include "server/backup/s3/s3_store.h"
#include "server/backup/targets/timed_store.h"

namespace kvd::backup {

class AllowedTargets {
 public:
  // Contacts nothing. INVALID_ARGUMENT names the flag. `stopping` is as for S3Bucket.
  static absl::StatusOr<AllowedTargets> Parse(const std::vector<std::string>& urls,
                                              const std::atomic<bool>* stopping);

  // `target` is normalised. FAILED_PRECONDITION unless it is an allowed URL or lies below one. This
  // object outlives the result.
  absl::StatusOr<std::shared_ptr<ObjectStore>> Open(const std::string& target) const;
  // The first S3Bucket::RenewalError.
  absl::Status RenewalError() const;

 private:
  struct Entry {
    std::string url;                   // normalised, with a final '/'
    std::shared_ptr<S3Bucket> bucket;  // null for a folder
    std::shared_ptr<CallWatch> watch;  // of a folder
  };
  std::vector<Entry> entries_;  // the longest URL first
};

}  // namespace kvd::backup
