// One queue under all faults, with splits among its items, producers of 0.4.0 and undos. Each item
// has a value of its own.
#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "proto/types/recipe_keys.h"
#include "tests/sim/recipes/recipe_work.h"
#include "tests/sim/recipes/undo_client.h"

namespace kvd::sim {
namespace {

constexpr char kQueue[] = "q";

// The value of an item's key, which may be that of a delayed item.
std::string ValueOfItem(const std::string& stored) { return stored.substr(stored.find(':') + 1); }

struct QueueLedger {
  // An item begins a new life when an undo brings it back. All numbers are timestamps, and a
  // worker's removal has that of its claim.
  struct Item {
    void Check(const std::string& value, bool remains) const {
      auto life_of = [this](uint64_t timestamp) { return revivals.lower_bound(timestamp); };
      auto is_last = [&](uint64_t timestamp) { return life_of(timestamp) == revivals.end(); };
      for (auto removal = removals.begin(); removal != removals.end(); ++removal) {
        auto again = std::next(removal);
        auto later = claims.upper_bound(*removal);
        EXPECT_TRUE(again == removals.end() || life_of(*again) != life_of(*removal))
            << value << " was removed twice";
        EXPECT_TRUE(later == claims.end() || life_of(*later) != life_of(*removal))
            << value << " was delivered again, or removed with a lost claim";
      }
      const bool exists = pushed || !claims.empty() || !revivals.empty();
      EXPECT_TRUE(!exists || remains || std::ranges::any_of(removals, is_last) ||
                  std::ranges::any_of(possible_removals, is_last) || may_be_cancelled)
          << value << " is lost";
      EXPECT_FALSE(remains && (std::ranges::any_of(removals, is_last))) << value << " remains";
      EXPECT_FALSE(cancelled && revivals.empty() && (remains || !removals.empty()))
          << value << " was cancelled";
    }

    bool pushed = false;  // as acknowledged
    std::string id;       // as far as any response has named it
    bool may_be_cancelled = false;
    bool cancelled = false;
    std::set<uint64_t> claims;
    std::multiset<uint64_t> removals;
    std::set<uint64_t> possible_removals;
    std::set<uint64_t> revivals;
  };

  void NoteId(const std::string& value, const std::string& id) {
    std::string& known = items.at(value).id;
    EXPECT_TRUE(known.empty() || known == id) << value << " has the IDs " << known << " and " << id;
    known = id;
  }
  void NoteClaim(const v1::QueueItem& taken, uint64_t version) {
    NoteId(taken.value(), taken.id());
    items.at(taken.value()).claims.insert(version);
  }

  RecipeEvents& events;
  std::map<std::string, Item> items;  // by value
  std::string last_claim_key;
  std::map<std::string, uint64_t> replaced;  // the keys of items, with their new versions
};

class Producer : public RecipeClient {
 public:
  Producer(World* world, Node node, QueueLedger* ledger)
      : RecipeClient(world, node), ledger_(*ledger) {}

 private:
  void Run() override {
    const std::string value = absl::StrCat("v", ledger_.items.size());
    ledger_.items[value];
    if (random().Chance(0.15)) return PushAsEarlierClient(value);
    RequestItem item;
    item.mutable_push()->set_name(kQueue);
    item.mutable_push()->set_value(value);
    if (random().Chance(0.3)) item.mutable_push()->set_delay_ms(random().Between(1, 600));
    if (random().Chance(0.2)) item.mutable_push()->mutable_plan();
    Ask(item, [this, value](const ResponseItem& response) {
      if (response.push().has_plan()) return Commit(value, response.push());
      ledger_.items[value].pushed = true;
      ledger_.NoteId(value, response.push().id());
      random().Chance(0.15) ? Cancel(value) : Again();
    });
  }

  void Commit(const std::string& value, const v1::PushResponse& planned) {
    if (planned.plan().has_error()) return Again();
    RequestItem item;
    v1::Condition* vacant = item.mutable_batch()->add_conditions();
    vacant->set_key(planned.plan().reads(0).key());
    vacant->set_absent(true);
    *item.mutable_batch()->mutable_operations() = planned.plan().writes();
    Ask(item, [this, value, id = planned.id()](const ResponseItem& response) {
      ledger_.items[value].pushed = response.batch().conditions_held();
      ledger_.NoteId(value, id);
      Again();
    });
  }

  void PushAsEarlierClient(const std::string& value) {
    RequestItem count;
    count.mutable_increment()->set_key(recipes::CounterOf(kQueue));
    count.mutable_increment()->set_delta(1);
    Ask(count, [this, value](const ResponseItem& counted) {
      RequestItem item;
      item.mutable_put()->set_key(
          recipes::NumberedKey("q/", static_cast<uint64_t>(counted.write().counter())));
      item.mutable_put()->set_value(value);
      v1::Condition* vacant = item.mutable_put()->add_conditions();
      vacant->set_key(item.put().key());
      vacant->set_absent(true);
      Ask(item, [this, value](const ResponseItem& response) {
        ledger_.items[value].pushed = response.write().applied();
        Again();
      });
    });
  }

  void Cancel(const std::string& value) {
    RequestItem item;
    item.mutable_cancel_item()->set_name(kQueue);
    item.mutable_cancel_item()->set_id(ledger_.items[value].id);
    Submit(item, [this, value](const Response& response) {
      QueueLedger::Item& known = ledger_.items[value];
      known.cancelled = response.ok() && response->cancel_item().removed();
      known.may_be_cancelled = known.cancelled || !response.ok();
      Again();
    });
  }

  QueueLedger& ledger_;
};

class QueueWorker : public RecipeClient {
 public:
  QueueWorker(World* world, Node node, QueueLedger* ledger)
      : RecipeClient(world, node), ledger_(*ledger) {}

 private:
  void Run() override {
    WithLease([this](uint64_t lease) {
      RequestItem item;
      v1::TakeRequest* take = item.mutable_take();
      take->set_name(kQueue);
      take->set_lease_id(lease);
      take->set_count(static_cast<uint32_t>(random().Between(1, 3)));
      take->mutable_wait()->set_ms(random().Chance(0.3) ? 0 : random().Between(1, 500));
      take->mutable_wait()->set_continues(random().Chance(0.5));
      Ask(item, [this, lease](const ResponseItem& response) {
        for (const v1::QueueItem& taken : response.take().items()) {
          ledger_.NoteClaim(taken, response.take().version());
          ledger_.last_claim_key = taken.claim_key();
        }
        Work(lease, response.take(), 0);
      });
    });
  }

  void Work(uint64_t lease, const v1::TakeResponse& batch, int next) {
    if (next == batch.items_size()) return ExpectNoKeys(lease);
    if (random().Chance(0.03)) return Again();
    const v1::QueueItem& taken = batch.items(next);
    const auto action = random().Chance(0.7)
                            ? v1::FinishRequest::DONE
                            : static_cast<v1::FinishRequest::Action>(random().Between(1, 3));
    RequestItem item;
    if (action == v1::FinishRequest::DONE && random().Chance(0.3)) {
      *item.mutable_batch()->mutable_conditions() = taken.done_conditions();
      for (const std::string& key : taken.done_keys()) {
        v1::BatchOperation* operation = item.mutable_batch()->add_operations();
        operation->set_key(key);
        operation->mutable_delete_();
      }
    } else {
      item.mutable_finish()->set_name(kQueue);
      item.mutable_finish()->set_receipt(taken.receipt());
      item.mutable_finish()->set_action(action);
      item.mutable_finish()->mutable_retry()->set_delay_ms(random().Below(2) * 100);
    }
    const uint64_t replaced = ledger_.replaced[*recipes::ItemOfClaim(taken.claim_key())];
    Submit(item, [=, this](const Response& response) {
      const bool removes = action == v1::FinishRequest::DONE;
      QueueLedger::Item& known = ledger_.items[taken.value()];
      if (!response.ok() && removes) known.possible_removals.insert(batch.version());
      if (!response.ok() || !(response->finish().finished() || response->batch().conditions_held()))
        return Again();
      EXPECT_LT(replaced, batch.version()) << taken.value() << " was replaced after its claim";
      if (removes) known.removals.insert(batch.version());
      ledger_.events["completed items"] += removes ? 1 : 0;
      Work(lease, batch, next + 1);
    });
  }

  QueueLedger& ledger_;
};

// Lowers the counter, or writes a taken item again, as a restore would.
class QueueMeddler : public RecipeClient {
 public:
  QueueMeddler(World* world, Node node, QueueLedger* ledger)
      : RecipeClient(world, node), ledger_(*ledger) {}

 private:
  void Run() override {
    RequestItem item;
    if (random().Chance(0.02)) {
      item.mutable_put()->set_key(recipes::CounterOf(kQueue));
      item.mutable_put()->set_value(std::to_string(random().Below(50)));
      return Ask(item, [this](const auto&) { Again(); });
    }
    if (ledger_.last_claim_key.empty() || random().Chance(0.5)) return Again();
    const std::string key = *recipes::ItemOfClaim(ledger_.last_claim_key);
    item.mutable_append()->set_key(key);
    v1::Condition* exists = item.mutable_append()->add_conditions();
    exists->set_key(key);
    exists->set_absent(false);
    Ask(item, [this, key](const ResponseItem& response) {
      if (response.write().applied()) ledger_.replaced[key] = response.write().version();
      Again();
    });
  }

  QueueLedger& ledger_;
};

class QueueUndoer : public UndoClient {
 public:
  QueueUndoer(World* world, Node node, QueueLedger* ledger)
      : UndoClient(world, node), ledger_(*ledger) {}

 private:
  static std::set<std::string> ItemsOf(const Snapshot& snapshot) {
    std::set<std::string> values;
    for (const auto& [key, version] : snapshot.rows) {
      if (key.starts_with("q/")) values.insert(ValueOfItem(version.value()));
    }
    return values;
  }

  void Run() override {
    if (random().Chance(0.96)) return Again();
    Undo(PrefixRange(kQueue), [this](const Undone& undone) {
      if (undone.committed == 0) return;
      std::set<std::string> removed = ItemsOf(undone.present);
      for (const std::string& value : ItemsOf(undone.earlier)) {
        if (removed.erase(value) != 0) continue;
        ledger_.items.at(value).revivals.insert(undone.committed);
        ++ledger_.events["items revived by an undo"];
      }
      for (const std::string& value : removed)
        ledger_.items.at(value).removals.insert(undone.committed);
    });
  }

  QueueLedger& ledger_;
};

class QueueWork : public RecipeWork {
 public:
  explicit QueueWork(World* world) : RecipeWork(world, kQueue, {"q/0000000000000001", "q/@"}) {
    events_ = {{"completed items", 0}, {"items revived by an undo", 0}};
    Add<Producer>(3, &ledger_);
    Add<QueueWorker>(5, &ledger_);
    Add<QueueMeddler>(1, &ledger_);
    Add<QueueUndoer>(1, &ledger_);
  }

  // Calls that do not wait must find all items that are left.
  void Check() override {
    RequestItem length;
    length.mutable_get_queue()->set_name(kQueue);
    v1::GetQueueResponse left;
    for (int i = 0; i < 60 && (i == 0 || left.taken() > 0); ++i) {
      world_.Elapse(std::chrono::seconds(1));
      left = Insist(length).get_queue();
    }
    ASSERT_EQ(left.taken(), 0);
    RequestItem grant, take;
    grant.mutable_lease()->set_action(v1::LeaseRequest::GRANT);
    grant.mutable_lease()->set_ttl_ms(3'600'000);
    take.mutable_take()->set_lease_id(Insist(grant).lease().leases(0).lease_id());
    take.mutable_take()->set_name(kQueue);
    take.mutable_take()->set_count(10);
    std::set<std::string> found;
    for (v1::TakeResponse batch; !(batch = Insist(take).take()).items().empty();) {
      for (const v1::QueueItem& item : batch.items()) {
        ledger_.NoteClaim(item, batch.version());
        EXPECT_TRUE(found.insert(item.value()).second) << item.value() << " exists twice";
      }
    }
    // A wall clock that was ahead has delayed these for longer.
    RequestItem scan;
    scan.mutable_scan()->mutable_range()->set_start("q/@");
    scan.mutable_scan()->mutable_range()->set_end("q/A");
    for (v1::ScanResponse page; !page.done();) {
      page = Insist(scan).scan();
      for (const v1::ScanResponse::Row& row : page.rows()) {
        const std::string& value = row.version().value();
        EXPECT_TRUE(found.insert(ValueOfItem(value)).second) << value;
      }
      scan.mutable_scan()->mutable_range()->set_start(page.resume_key());
    }
    EXPECT_EQ(found.size(), left.ready() + left.delayed());
    for (const auto& [value, item] : ledger_.items) item.Check(value, found.contains(value));
  }

 private:
  std::string BusyKey(Random& random) override {
    const char* keys[] = {"q", "q!.", "q!0", "q#", "q/", "q/@", "r"};
    if (random.Chance(0.5)) return keys[random.Below(std::size(keys))];
    // Among the items that are in use, or among their claims.
    const uint64_t number =
        recipes::NumberIn("q!", ledger_.last_claim_key).value_or(0) + random.Below(30);
    return recipes::NumberedKey(random.Chance(0.8) ? "q/" : "q!", number);
  }

  QueueLedger ledger_{events_};
};

TEST(QueueWorld, EachItemIsCompletedOnceOrRemains) {
  RunRecipeSeeds([](World* world, uint64_t) { return std::make_unique<QueueWork>(world); });
}

}  // namespace
}  // namespace kvd::sim
