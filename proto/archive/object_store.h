// A folder or a bucket prefix that holds backups. Object names are relative to it, with '/' between
// folders. All functions block, and are thread-safe.
//
// Errors name the object or the target, and never contain a credential:
//   NOT_FOUND             the object does not exist (a missing bucket is FAILED_PRECONDITION)
//   UNAVAILABLE           a later call may succeed
//   FAILED_PRECONDITION   the configuration is wrong: credentials, permissions, bucket, mount
//   CANCELLED             the store is stopping
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "proto/types/error.h"

namespace kvd::backup {

class ObjectStore {
 public:
  static constexpr uint64_t kToEnd = UINT64_MAX;

  virtual ~ObjectStore() = default;

  // Creates or replaces the object atomically and durably.
  virtual absl::Status Put(const std::string& name, std::string_view bytes) = 0;
  // As Put, for a small object. ALREADY_EXISTS if it exists, provided that the target has
  // conditional writes.
  virtual absl::Status Create(const std::string& name, std::string_view bytes) {
    return Put(name, bytes);
  }
  // `length` bytes from `offset`; fewer, or none, if the object ends earlier. Requires: length > 0.
  virtual absl::StatusOr<std::string> Get(const std::string& name, uint64_t offset,
                                          uint64_t length) = 0;
  // The entries of `folder`, which is empty or ends with '/'. They are relative to it and sorted,
  // and the names of folders end with '/'. Only entries above `after` are returned; `after` is
  // empty or does not name a folder. A missing folder has no entries.
  virtual absl::StatusOr<std::vector<std::string>> List(const std::string& folder,
                                                        const std::string& after) = 0;
  // Deletes any number of objects. Missing objects are not an error.
  virtual absl::Status Delete(const std::vector<std::string>& names) = 0;
  // The path or URL of an object, for messages; of the target itself if `name` is empty.
  virtual std::string PathOf(const std::string& name) const = 0;
};

// Whether a read has failed because a lifecycle rule has moved the object to an archive class.
inline bool IsArchived(const absl::Status& error) {
  return ReasonOf(error) == ErrorReason::kArchived;
}

}  // namespace kvd::backup
