// Three stores on free loopback ports, in a temporary folder that is removed with the object.
#pragma once

#include <array>
#include <chrono>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "server/demo/child_process.h"
#include "server/demo/stop_signals.h"

namespace kvd::demo {

inline constexpr std::chrono::seconds kRestartDelay{15};
// Most of it is the stores' disk reserves.
inline constexpr uint64_t kFolderMebibytes = 400;

class DemoCluster {
 public:
  // `programs` is the folder of kvd and kvctl. `signals` outlives the cluster.
  DemoCluster(std::filesystem::path programs, StopSignals* signals)
      : programs_(std::move(programs)), signals_(signals) {}
  ~DemoCluster();

  // Returns when every group has three replicas. CANCELLED after a signal.
  absl::Status Start();
  // Runs kvctl and returns its output, which is also the message if it fails.
  absl::StatusOr<std::string> Kvctl(std::vector<std::string> arguments);
  // Restarts each store that exited kRestartDelay ago. Call it often.
  absl::Status RestartStores();

  const std::filesystem::path& folder() const { return folder_; }
  // HOST:PORT of all stores, with commas between.
  std::string addresses() const;
  std::string http_address() const { return stores_[0].http_address; }

 private:
  struct Store {
    std::string address;
    std::string http_address;
    std::unique_ptr<ChildProcess> process;
    std::optional<std::chrono::steady_clock::time_point> exited;
  };

  absl::Status ChooseAddresses();
  absl::Status StartStore(size_t index);
  absl::Status CheckStores();
  absl::Status AwaitReplicas();
  absl::StatusOr<std::string> Run(std::vector<std::string> command);
  // The path of a store's directory, or with a suffix that of its log or pid file.
  std::string PathOf(size_t index, const char* suffix = "") const;

  const std::filesystem::path programs_;
  StopSignals* const signals_;
  std::filesystem::path folder_;
  std::array<Store, 3> stores_;
};

}  // namespace kvd::demo
