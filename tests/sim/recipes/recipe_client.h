// A simulated client that repeats one job on a lock, a queue or a collection until it is stopped.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "tests/sim/harness/sim_session.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {

class RecipeClient {
 public:
  RecipeClient(World* world, Node node)
      : loop_(&world->scheduler(), 1.0, 0),
        caller_(&world->network(), &loop_, node),
        session_(&loop_, &caller_, SessionOptionsFor(3)) {}
  virtual ~RecipeClient() = default;

  void Start() { Again(); }
  void Stop() { stopped_ = true; }
  bool idle() const { return idle_; }

 protected:
  using Response = absl::StatusOr<ResponseItem>;
  using Then = std::function<void(const ResponseItem&)>;

  // One job, which ends with a call of Again.
  virtual void Run() = 0;
  void Again();
  void After(Duration pause, std::function<void()> task);
  Random& random() { return loop_.random(); }

  void Submit(RequestItem request, std::function<void(const Response&)> done);
  // An error ends the job.
  void Ask(RequestItem request, Then then);
  // Grants a lease that is never kept alive.
  void WithLease(std::function<void(uint64_t)> then);
  // Ends the job after checking that the lease has no key: a retry must not have taken another one.
  void ExpectNoKeys(uint64_t lease);

 private:
  SimLoop loop_;
  SimCaller caller_;
  client::Session session_;
  std::unique_ptr<Timer> timer_;
  bool stopped_ = false;
  bool idle_ = false;
};

// Runs clients under the world's faults, while the shards of their keys split and move.
class RecipeWork : public ExtraWork {
 public:
  explicit RecipeWork(World* world) : world_(*world), loop_(&world->scheduler(), 1.0, 0) {}

  void SetUp() override {}
  void Start(bool faults) override;
  void Stop() override { timer_.reset(); }
  void Finish() override;

 protected:
  template <class Client, class... Arguments>
  void Add(int count, Arguments... arguments) {
    for (int i = 0; i < count; ++i) {
      const auto node = static_cast<Node>(2'700 + clients_.size());
      clients_.push_back(std::make_unique<Client>(&world_, node, arguments...));
    }
  }
  // A key at which to split a shard, or whose shard to move.
  virtual std::string BusyKey(Random& random) = 0;
  // After the faults: repeats the request until it succeeds.
  ResponseItem Insist(const RequestItem& request);

  World& world_;

 private:
  void Reshape();

  SimLoop loop_;
  SimCaller caller_{&world_.network(), &loop_, 2'699};
  client::Session session_{&loop_, &caller_, SessionOptionsFor(3)};
  std::vector<std::unique_ptr<RecipeClient>> clients_;
  std::unique_ptr<Timer> timer_;
};

// Runs the work in worlds of several seeds; KVD_RECIPE_SEEDS is their number, or FIRST-LAST.
// Returns the sum of the results of `run`.
size_t ForRecipeSeeds(const std::function<size_t(World*)>& run);

}  // namespace kvd::sim
