// Runs the clients of a lock, a queue or a collection while the shards of their keys split and
// move. If the world has no faults, the leader of the name crashes or pauses.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "tests/sim/recipes/recipe_client.h"

namespace kvd::sim {

// How often each kind of event has happened. Every kind must happen in some seed.
using RecipeEvents = std::map<std::string, size_t>;

class RecipeWork : public ExtraWork {
 public:
  // `members` is the range of the places, the items or the records.
  RecipeWork(World* world, std::string name, KeyRange members);

  void SetUp() override;
  void Start(bool faults) override;
  void Stop() override { timer_.reset(); }
  void Finish() override;
  const RecipeEvents& events() const { return events_; }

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
  uint64_t WallMillis() const { return loop_.WallMillis(); }
  // Without faults: repeats the request until it succeeds.
  ResponseItem Insist(const RequestItem& request);

  World& world_;
  RecipeEvents events_;

 private:
  void Tick();
  void DisturbLeader();
  void CountChanges();

  const std::string name_;
  const KeyRange members_;
  SimLoop loop_;
  SimCaller caller_{&world_.network(), &loop_, 2'699};
  client::Session session_;
  std::vector<std::unique_ptr<RecipeClient>> clients_;
  std::unique_ptr<Timer> timer_;
  bool adds_faults_ = false;
  GroupId group_;   // of the name
  StoreId leader_;  // of that group
};

// Runs the work until a seed fails. KVD_RECIPE_SEEDS is the number of seeds, or FIRST-LAST.
void RunRecipeSeeds(const std::function<std::unique_ptr<RecipeWork>(World*, uint64_t)>& make);

}  // namespace kvd::sim
