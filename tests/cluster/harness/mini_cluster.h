// Real kvd processes on loopback with data on the real disk, for tests. Everything ends with it.
#pragma once

#include <sys/types.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "kvd/client.h"
#include "kvd/v1/cluster.pb.h"
#include "proto/foundation/base/check.h"
#include "tests/cluster/harness/process.h"
#include "tests/scratch_directory.h"

namespace kvd {

// What a store says of its replica of the first data group; null if it has none.
const v1::GroupStatus* DataGroupOf(const v1::StatusResponse& status);

// The value of a metric in a store's response to Prometheus; -1 if it is absent.
double MetricIn(const std::string& metrics, const std::string& name);

// A port that nothing listens on now, with the next one free as well; kept from other tests'
// processes as long as this one runs.
int FreePortPair();

inline constexpr char kLoopbackHost[] = "127.0.0.1";

class MiniCluster {
 public:
  // The address and the data directory of a store. An empty `data_dir` means a temporary one.
  struct Place {
    std::string host;
    int port = 0;
    std::string data_dir;
  };

  // Starts `stores` stores, of one core each unless `flags` say otherwise, and waits until those
  // groups and the controller have grown to what they should be. `prepare` is called before the
  // first one starts: for what their data directories lie on.
  explicit MiniCluster(int stores, std::vector<std::string> flags = {},
                       const std::function<void(const MiniCluster&)>& prepare = nullptr);
  // A cluster with a store at each place. It starts none of them.
  explicit MiniCluster(const std::vector<Place>& places);
  ~MiniCluster();

  // All stores are started with --join from now on, the first one too.
  void JoinAlways() { join_always_ = true; }
  // Gives every store a new address. Requires: none runs.
  void MoveAll();
  // One more store, which joins; its number.
  int Add();
  int size() const { return static_cast<int>(stores_.size()); }
  // Starts store n (from 1) if it does not run. False if it ended at once.
  bool Start(int n);
  // Starts store n and does not wait for it.
  void Launch(int n);
  // The same with --listen, --data-dir and `flags` only. `wrapper` is a command that executes the
  // rest of its command line in the same process, such as env.
  void LaunchWith(int n, const std::vector<std::string>& flags,
                  std::vector<std::string> wrapper = {});
  int Kill(int n);       // SIGKILL; its exit code
  int Terminate(int n);  // SIGTERM; its exit code
  // The exit code of store n, which ends by itself within `seconds`; nothing if it does not.
  std::optional<int> AwaitEnd(int n, int seconds = 30);
  // The exit code of store n if it has exited. Does not wait. Requires: Running(n).
  std::optional<int> Reap(int n);
  bool Running(int n) const { return stores_[Slot(n)].pid != 0; }
  pid_t Pid(int n) const { return stores_[Slot(n)].pid; }
  std::string Address(int n) const;
  std::string Addresses() const;  // comma-separated
  std::string HttpAddress(int n) const;
  std::string DataDir(int n) const;
  std::string LogPath(int n) const { return DataDir(n) + ".log"; }
  std::string Log(int n) const;

  // What store n tells Prometheus.
  std::string Metrics(int n) const;
  // One of them, by name and labels as printed; -1 if it is not told.
  double Metric(int n, const std::string& name) const;

  // The store that leads the first data group, 0 if none is known within `seconds`.
  int Leader(int seconds = 15);
  // Whether `condition` holds within `seconds`.
  static bool Await(const std::function<bool()>& condition, int seconds = 20);
  // Whether all running replicas of the first data group have applied the same index within 20 s.
  bool Converged();

  std::unique_ptr<Client> Connect(std::chrono::milliseconds deadline = std::chrono::seconds(10));
  // kvctl against this cluster.
  Finished Kvctl(std::vector<std::string> words, const std::string& input = "");

 private:
  struct Store {
    Place place;
    pid_t pid = 0;
  };
  // Sends `signal` to store n and waits for its exit code.
  int End(int n, int signal);
  // Whether the groups have as many voters as `stores` stores can give them.
  bool HasGrown(int stores) const;
  static size_t Slot(int n) {
    KVD_CHECK(n >= 1);
    return static_cast<size_t>(n - 1);
  }

  const std::vector<std::string> flags_;
  ScratchDirectory directory_;
  std::vector<Store> stores_;
  bool join_always_ = false;
};

}  // namespace kvd
