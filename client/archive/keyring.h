// The operator's backup keys. They encrypt only the random keys of manifests. All functions block,
// and are thread-safe.
//
//   wrapped = key ID (8 B) encrypted key (cipher.h)
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "raft/runtime/mutex.h"

namespace kvd::backup {

class Keyring {
 public:
  virtual ~Keyring() = default;

  // The ID of the key that Wrap uses; empty if there is no key.
  virtual absl::StatusOr<std::string> KeyId() = 0;
  // Empty if there is no key.
  virtual absl::StatusOr<std::string> Wrap(const std::string& key) = 0;
  // FAILED_PRECONDITION if the operator's key is missing, DATA_LOSS if `wrapped` is corrupt.
  virtual absl::StatusOr<std::string> Unwrap(const std::string& wrapped) = 0;
};

// The keys of a file or a command. A file is read for each call, so that a rotation needs no
// restart. The output of a command is kept for a minute, or a second if a key is missing.
class LocalKeyring : public Keyring {
 public:
  // As for ReadMasterKeys.
  LocalKeyring(std::string flag_prefix, std::string file, std::string command)
      : flag_prefix_(std::move(flag_prefix)),
        file_(std::move(file)),
        command_(std::move(command)) {}

  absl::StatusOr<std::string> KeyId() override;
  absl::StatusOr<std::string> Wrap(const std::string& key) override;
  absl::StatusOr<std::string> Unwrap(const std::string& wrapped) override;

 private:
  struct MasterKey {
    std::string id;
    std::string bytes;
  };
  absl::StatusOr<std::vector<MasterKey>> Read(std::chrono::seconds age_max);

  const std::string flag_prefix_;
  const std::string file_;
  const std::string command_;
  Mutex mutex_;
  std::vector<MasterKey> cached_ ABSL_GUARDED_BY(mutex_);
  std::chrono::steady_clock::time_point cached_at_ ABSL_GUARDED_BY(mutex_);
};

// The ID of the operator's key in `wrapped`, as Keyring::KeyId returns it.
std::string KeyIdOf(std::string_view wrapped);

}  // namespace kvd::backup
