// A cluster of one store, on loopback: nobody can help it, what it answers is its own.
#pragma once

#include <chrono>
#include <memory>
#include <string>

#include "client/tools/admin/cluster_client.h"
#include "kvd/client.h"

namespace kvd {

class MiniCluster;

class LoneStore {
 public:
  LoneStore(const std::string& directory, int port);
  ~LoneStore();

  // True once it takes writes, false if it ended.
  bool Start();
  void Kill();
  // Returns the exit code.
  int Terminate();
  // Reaps it if it has ended by itself.
  bool Ended();
  // Of a store that ended by itself.
  int exit_code() const { return exit_code_; }
  // What it printed since the last start.
  std::string Log() const;

  absl::StatusOr<v1::StatusResponse> Status() const;
  std::unique_ptr<Client> Connect(std::chrono::milliseconds deadline) const;

 private:
  const std::unique_ptr<MiniCluster> cluster_;
  int exit_code_ = 0;
};

}  // namespace kvd
