// One lock under all faults, shared by callers of Acquire and by clients of 0.2.0. Each holder
// appends its number to a log twice, on the condition that its place exists.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "gtest/gtest.h"
#include "proto/types/recipe_keys.h"
#include "tests/sim/recipes/recipe_work.h"
#include "tests/sim/recipes/undo_client.h"

namespace kvd::sim {
namespace {

constexpr char kLock[] = "l";
constexpr char kLockLog[] = "log";

class Holder : public RecipeClient {
 public:
  using RecipeClient::RecipeClient;

 protected:
  void Hold(const v1::AcquireResponse& place, int appends, const std::function<void()>& then) {
    if (appends == 0) return then();
    RequestItem append;
    append.mutable_append()->set_key(kLockLog);
    append.mutable_append()->set_suffix(absl::StrCat(place.number(), " "));
    v1::Condition* held = append.mutable_append()->add_conditions();
    held->set_key(place.key());
    held->set_version_equals(place.version());
    After(milliseconds(random().Between(1, 30)),
          [=, this] { Ask(append, [=, this](const auto&) { Hold(place, appends - 1, then); }); });
  }

  void Release(const v1::AcquireResponse& place, uint64_t lease) {
    RequestItem release;
    release.mutable_release()->set_name(kLock);
    release.mutable_release()->set_number(place.number());
    release.mutable_release()->set_version(place.version());
    release.mutable_release()->set_lease_id(lease);
    Ask(release, [this, lease](const auto&) { ExpectNoKeys(lease); });
  }
};

class Acquirer : public Holder {
 public:
  using Holder::Holder;

 private:
  void Run() override {
    WithLease([this](uint64_t lease) { Acquire(lease, 0, random().Below(4)); });
  }

  void Acquire(uint64_t lease, uint64_t number, uint64_t waits) {
    RequestItem item;
    v1::AcquireRequest* request = item.mutable_acquire();
    request->set_name(kLock);
    request->set_lease_id(lease);
    request->set_number(number);
    request->mutable_wait()->set_ms(waits == 0 ? 0 : random().Between(1, 500));
    request->mutable_wait()->set_continues(waits > 1);
    Ask(item, [=, this](const ResponseItem& response) {
      const v1::AcquireResponse& place = response.acquire();
      EXPECT_TRUE(number == 0 || place.number() == number);
      if (place.number() == 0) return ExpectNoKeys(lease);
      if (place.acquired()) return Hold(place, 2, [=, this] { Release(place, lease); });
      waits > 1 ? Acquire(lease, place.number(), waits - 1) : Release(place, lease);
    });
  }
};

// It only increments the counter, and restarts a missing one at 1.
class EarlierClient : public Holder {
 public:
  using Holder::Holder;

 private:
  void Run() override {
    WithLease([this](uint64_t lease) {
      RequestItem get;
      get.mutable_get()->set_key(recipes::CounterOf(kLock));
      Ask(get, [this, lease](const ResponseItem& counter) { Enter(lease, counter.get()); });
    });
  }

  void Enter(uint64_t lease, const v1::GetResponse& counter) {
    v1::AcquireResponse place;
    place.set_number(counter.found() ? std::stoull(counter.version().value()) + 1 : 1);
    place.set_key(recipes::NumberedKey(absl::StrCat(kLock, "/"), place.number()));
    RequestItem item;
    v1::Condition* same = item.mutable_batch()->add_conditions();
    same->set_key(recipes::CounterOf(kLock));
    counter.found() ? same->set_version_equals(counter.version().version())
                    : same->set_absent(true);
    v1::BatchOperation* put = item.mutable_batch()->add_operations();
    put->set_key(same->key());
    put->mutable_put()->set_value(std::to_string(place.number()));
    put = item.mutable_batch()->add_operations();
    put->set_key(place.key());
    put->mutable_put()->set_value("x");
    put->mutable_put()->set_lease_id(lease);
    Ask(item, [this, lease, place](const ResponseItem& entered) mutable {
      place.set_version(entered.batch().version());
      entered.batch().conditions_held() ? Await(lease, place, 5) : Again();
    });
  }

  void Await(uint64_t lease, const v1::AcquireResponse& place, int looks) {
    RequestItem scan;
    scan.mutable_scan()->mutable_range()->set_start(absl::StrCat(kLock, "/"));
    scan.mutable_scan()->mutable_range()->set_end(place.key());
    Ask(scan, [=, this](const ResponseItem& ahead) {
      if (ahead.scan().done() && ahead.scan().rows().empty())
        return Hold(place, 2, [=, this] { Release(place, lease); });
      if (looks == 0) return Release(place, lease);
      After(milliseconds(40), [=, this] { Await(lease, place, looks - 1); });
    });
  }
};

// Deletes the counter, as its TTL or a range delete would.
class CounterRemover : public RecipeClient {
 public:
  using RecipeClient::RecipeClient;

 private:
  void Run() override {
    if (random().Chance(0.95)) return Again();
    RequestItem item;
    item.mutable_delete_()->set_key(recipes::CounterOf(kLock));
    Ask(item, [this](const auto&) { Again(); });
  }
};

// Brings back a deleted counter with an earlier value.
class LockUndoer : public UndoClient {
 public:
  LockUndoer(World* world, Node node, size_t* undos) : UndoClient(world, node), undos_(*undos) {}

 private:
  void Run() override {
    if (random().Chance(0.8)) return Again();
    Undo({"l", "l0"}, [this](const Undone& undone) { undos_ += undone.committed != 0 ? 1 : 0; });
  }

  size_t& undos_;
};

class LockWork : public RecipeWork {
 public:
  LockWork(World* world, uint64_t seed) : RecipeWork(world, kLock, PrefixRange("l/")) {
    Add<Acquirer>(4);
    // A client of 0.2.0 would continue from a recent value of a counter that was deleted.
    seed % 2 == 0 ? Add<LockUndoer>(1, &events_["undos"]) : Add<EarlierClient>(1);
    Add<CounterRemover>(1);
  }

  void Check() override {
    RequestItem get;
    get.mutable_get()->set_key(kLockLog);
    const std::string log = Insist(get).get().version().value();
    std::vector<uint64_t> numbers;
    for (absl::string_view number : absl::StrSplit(log, ' ', absl::SkipEmpty()))
      numbers.push_back(std::stoull(std::string(number)));
    EXPECT_TRUE(std::ranges::is_sorted(numbers)) << log;
    events_["writes under the lock"] = numbers.size();
  }

 private:
  std::string BusyKey(Random& random) override {
    const char* keys[] = {"l", "l#", "l/", "l/1", "l0", "m"};
    if (random.Chance(0.7)) return keys[random.Below(std::size(keys))];
    // Among the places of the next seconds.
    return recipes::NumberedKey("l/", (WallMillis() + random.Below(5'000)) * 1'000);
  }
};

TEST(LockWorld, HoldersNeverOverlapAndTheirNumbersRise) {
  RunRecipeSeeds(
      [](World* world, uint64_t seed) { return std::make_unique<LockWork>(world, seed); });
}

}  // namespace
}  // namespace kvd::sim
