// Backups in S3-compatible storage.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <string>

#include "proto/archive/object_store.h"

namespace kvd::backup {

// A bucket that the operator has allowed. Keeps connections open between requests. Thread-safe.
class S3Bucket {
 public:
  // `parameters` are those of the URL in --backup-target. Contacts nothing, and needs no
  // credentials yet. INVALID_ARGUMENT names the parameter. Requests end with CANCELLED soon after
  // `*stopping` is set, which outlives the bucket.
  static absl::StatusOr<std::shared_ptr<S3Bucket>> Create(
      const std::string& bucket, const std::map<std::string, std::string>& parameters,
      const std::atomic<bool>* stopping);

  virtual ~S3Bucket() = default;

  // The objects under `prefix`, which is empty or ends with '/'. The bucket outlives the result.
  virtual std::unique_ptr<ObjectStore> Open(const std::string& prefix) = 0;
  // Not OK while its temporary credentials cannot be renewed. Does not block.
  virtual absl::Status RenewalError() const = 0;
};

}  // namespace kvd::backup
