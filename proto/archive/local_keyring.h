// The keys of a file or a command on this machine. A file is read for each call, so that a rotation
// needs no restart. The output of a command is kept for a minute, or a second if a key is missing.
#pragma once

#include <chrono>
#include <string>
#include <vector>

#include "proto/archive/keyring.h"
#include "proto/foundation/encryption/master_keys.h"
#include "proto/foundation/runtime/mutex.h"

namespace kvd::backup {

class LocalKeyring : public Keyring {
 public:
  explicit LocalKeyring(KeySource source) : source_(std::move(source)) {}

  absl::StatusOr<std::string> KeyId() override;
  absl::StatusOr<std::string> Wrap(const std::string& key) override;
  absl::StatusOr<std::string> Unwrap(const std::string& wrapped) override;

 private:
  struct MasterKey {
    std::string id;
    std::string bytes;
  };
  absl::StatusOr<std::vector<MasterKey>> Read(std::chrono::seconds age_max);

  const KeySource source_;
  Mutex mutex_;
  absl::StatusOr<std::vector<MasterKey>> cached_ ABSL_GUARDED_BY(mutex_);
  std::chrono::steady_clock::time_point cached_at_ ABSL_GUARDED_BY(mutex_);
};

}  // namespace kvd::backup
