// A simulated client that repeats one job on a lock, a queue or a collection until it is stopped.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "tests/sim/harness/sim_session.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {

// Has one request in flight. In every seed it loses some responses to writes that were applied, and
// checks that the retry returns the same result.
class RecipeClient : private client::Network {
 public:
  RecipeClient(World* world, Node node)
      : world_(*world),
        loop_(&world->scheduler(), 1.0, 0),
        caller_(&world->network(), &loop_, node),
        session_(&loop_, this, SessionOptionsFor(3)) {}

  void Start() { Again(); }
  void Stop() { stopped_ = true; }
  bool idle() const { return idle_; }
  // The number of lost responses whose retries have succeeded.
  size_t recovered() const { return recovered_; }

 protected:
  using Network::RequestItem;
  using Network::ResponseItem;
  using Response = absl::StatusOr<ResponseItem>;
  using Then = std::function<void(const ResponseItem&)>;
  struct Snapshot {
    uint64_t timestamp = 0;
    std::map<std::string, v1::Version> rows;
  };

  // One job, which ends with a call of Again.
  virtual void Run() = 0;
  void Again();
  // Replaces the previous task if that has not run yet.
  void After(Duration pause, std::function<void()> task);
  Random& random() { return loop_.random(); }

  void Submit(RequestItem request, std::function<void(const Response&)> done,
              Duration timeout = kCallDeadline);
  // An error ends the job.
  void Ask(RequestItem request, Then then);
  // Reads the range at the timestamp; 0: now. The result is null after an error.
  void Read(const KeyRange& range, uint64_t timestamp, std::function<void(const Snapshot*)> done);
  // The first response to the latest request, if it was lost.
  const std::optional<ResponseItem>& lost() const { return lost_; }
  // Grants a lease that is never kept alive.
  void WithLease(std::function<void(uint64_t)> then);
  // Ends the job after checking that the lease has no key: a retry must not have taken another one.
  void ExpectNoKeys(uint64_t lease);

  World& world_;

 private:
  void Call(const std::string& address, RequestItem item, Duration timeout,
            std::function<void(Response)> done) override;
  void ReadOn(const KeyRange& range, Snapshot read, std::function<void(const Snapshot*)> done);

  SimLoop loop_;
  SimCaller caller_;
  client::Session session_;
  std::unique_ptr<Timer> timer_;
  uint64_t requests_ = 0;
  std::optional<ResponseItem> lost_;
  size_t recovered_ = 0;
  bool stopped_ = false;
  bool idle_ = false;
};

}  // namespace kvd::sim
