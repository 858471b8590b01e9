// kvctl as a person types it: words, or lines for /bin/sh.
#pragma once

#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "tests/cluster/harness/mini_cluster.h"

namespace kvd {

// Runs the lines with kvctl in the path; it finds the stores at `addresses`.
inline Finished RunInShell(const std::string& addresses, const std::string& lines) {
  std::string folder = std::filesystem::path(KvctlPath()).parent_path().string();
  return RunProgram(
      {"/bin/sh", "-c",
       "PATH=" + folder + ":$PATH; export PATH KVCTL_CONNECT='" + addresses + "'\n" + lines},
      60);
}

// Tests that share a cluster of one store.
class KvctlWithOneStore : public testing::Test {
 protected:
  static void SetUpTestSuite() { cluster_ = new MiniCluster(1); }
  static void TearDownTestSuite() { delete cluster_; }
  static Finished Run(std::vector<std::string> words, const std::string& input = "") {
    return cluster_->Kvctl(std::move(words), input);
  }
  static Finished Sh(const std::string& lines) { return RunInShell(cluster_->Addresses(), lines); }
  static inline MiniCluster* cluster_ = nullptr;
};

}  // namespace kvd
