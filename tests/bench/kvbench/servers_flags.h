// The flags that benchmarks of one kind of call have in common: which servers are measured.
#pragma once

#include <CLI/CLI.hpp>
#include <string>
#include <vector>

namespace kvd::bench {

struct ServersFlags {
  std::string target = "kvd";
  std::vector<std::string> addresses;
  double seconds = 5;
  std::vector<int> pids;

  bool is_etcd() const { return target == "etcd"; }
};

inline void AddFlags(CLI::App& app, ServersFlags* flags) {
  app.add_option("--target", flags->target, "kvd or etcd")
      ->check(CLI::IsMember({"kvd", "etcd"}))
      ->capture_default_str();
  app.add_option("--connect", flags->addresses, "HOST:PORT, comma-separated; the leader first")
      ->required()
      ->delimiter(',');
  app.add_option("--seconds", flags->seconds, "Measured")->capture_default_str();
  app.add_option("--pids", flags->pids, "The servers' processes")->delimiter(',');
}

}  // namespace kvd::bench
