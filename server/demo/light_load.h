// Writes and reads under load/, through a kvctl shell.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>

#include "absl/status/statusor.h"
#include "server/demo/child_process.h"

namespace kvd::demo {

class LightLoad {
 public:
  ~LightLoad();

  // kvctl finds the cluster in the environment.
  absl::Status Start(const std::filesystem::path& kvctl, const std::filesystem::path& log);
  // Sends a put, a get and an increment. Skips them while kvctl is behind, or before Start.
  void Step();

 private:
  std::unique_ptr<ChildProcess> shell_;
  int pipe_ = -1;
  uint64_t steps_ = 0;
};

}  // namespace kvd::demo
