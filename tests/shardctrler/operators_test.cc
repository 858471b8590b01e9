// Operators drain, remove and replace at random, never with force, while stores die and come back:
// whatever they do, and whatever the scheduler makes of it, no group loses its majority to a
// command, nor a live voter below what the settings ask for.
#include <random>

#include "shardctrler/driver/operator_guard.h"
#include "tests/shardctrler/obedient_cluster.h"

namespace kvd::shardctrler {
namespace {

using std::chrono::seconds;

constexpr size_t kAsked = 3;

class Operators : public ObedientCluster {
 protected:
  void Run(uint32_t seed) {
    random_.seed(seed);
    SplitInto(12);
    uint64_t stores = 3 + random_() % 5;
    for (next_ = 2; next_ <= stores; ++next_) Join({StoreNumber(next_)});
    Settle();
    for (int round = 0; round < 400 && !HasFailure(); ++round) {
      switch (random_() % 12) {
        case 0:
          if (next_ <= 12) Join({StoreNumber(next_++)});
          break;
        case 1: Die(); break;
        case 2: view_.silence.erase(AnyStore()); break;
        case 3: AskDrain(AnyStore()); break;
        case 4: Do(AnyStore(), StoreState::kServing); break;
        case 5: AskRemove(AnyStore()); break;
        case 6: AskReplace(); break;
        case 7:
        case 8: OpenWanted(); break;
        default: StepSome();
      }
      Check();
    }
    // All that are left are well again: every group has what is asked for.
    view_.silence.clear();
    for (const auto& [id, store] : Map(state().stores())) Do(id, StoreState::kServing);
    Settle();
    size_t serving = 0;
    for (const auto& [id, store] : state().stores())
      serving += store.state == StoreState::kServing ? 1 : 0;
    for (const auto& [id, group] : state().groups())
      EXPECT_GE(group.replicas.size(), std::min(kAsked, VotersFor(kAsked, serving))) << id.value();
  }

 private:
  template <class T>
  static T Map(const T& map) {
    return map;
  }
  StoreId AnyStore() { return StoreId(1 + random_() % (next_ - 1)); }
  bool Lives(StoreId id) const {
    return state().FindStore(id)->state != StoreState::kGone && !view_.silence.contains(id);
  }
  size_t Living(const Group& group) const {
    return static_cast<size_t>(std::count_if(group.replicas.begin(), group.replicas.end(),
                                             [this](const Replica& r) { return Lives(r.store); }));
  }

  // Only what leaves every group its majority: that is no operator's doing.
  void Die() {
    StoreId id = AnyStore();
    if (!Lives(id)) return;
    view_.silence[id] = random_() % 2 == 0 ? seconds(20) : seconds(3000);
    for (const auto& [group_id, group] : state().groups()) {
      if (2 * Living(group) > group.replicas.size()) continue;
      view_.silence.erase(id);
      return;
    }
  }
  // Refused or not, the same everywhere.
  bool Do(StoreId id, StoreState to, bool lost = false) {
    Command command = StateCommand(id.value(), to, lost);
    bool done = controller_.Apply(command).ok();
    EXPECT_EQ(other_.Apply(command).ok(), done);
    return done;
  }
  void AskDrain(StoreId id) {
    if (CheckWithdrawal(state(), view_, id, StoreState::kDraining).ok())
      drained_ += Do(id, StoreState::kDraining) ? 1 : 0;
  }
  void AskRemove(StoreId id) {
    bool lost = !Lives(id);
    if (lost || CheckWithdrawal(state(), view_, id, StoreState::kGone).ok())
      removed_ += Do(id, StoreState::kGone, lost) ? 1 : 0;
  }
  void AskReplace() {
    GroupId id(1 + random_() % state().groups().size());
    const Group* group = state().FindGroup(id);
    if (group == nullptr) return;
    const Replica& leaves = group->replicas[random_() % group->replicas.size()];
    std::vector<uint64_t> added;
    if (random_() % 3 > 0) added.push_back(AnyStore().value());
    Operation change = ChangeOf(id.value(), added, {leaves.id.value()});
    if (!CheckOperation(state(), view_, change).ok()) return;
    Command command = OpenCommand(change);
    bool begun = controller_.Apply(command).ok();
    EXPECT_EQ(other_.Apply(command).ok(), begun);
    replaced_ += begun ? 1 : 0;
  }
  void CancelHopeless() {
    for (OperationId id : Hopeless(state(), view_))
      ObedientCluster::Do(AdvanceCommand(id, Phase::kRunning, Phase::kCancelling));
  }
  void OpenWanted() {
    CancelHopeless();
    Open();
  }
  // What needs a store that is dead does not get on.
  void StepSome() {
    CancelHopeless();
    for (const auto& [id, o] : Map(state().operations())) {
      if (!IsOpen(o.phase) || random_() % 3 == 0) continue;
      bool waits = o.phase == Phase::kRunning &&
                   std::any_of(o.added.begin(), o.added.end(),
                               [this](const Replica& r) { return !Lives(r.store); });
      if (waits) continue;
      ObedientCluster::Do(AdvanceCommand(id, o.phase, NextOf(o)));
    }
  }

  void Check() {
    for (const auto& [id, group] : state().groups()) {
      EXPECT_GT(2 * Living(group), group.replicas.size()) << "group " << id.value();
      Group before;
      before.replicas = before_[id];
      // Those that have left.
      for (const Replica& r : before.replicas) {
        bool there =
            std::find(group.replicas.begin(), group.replicas.end(), r) != group.replicas.end();
        if (there || !Lives(r.store)) continue;
        EXPECT_GE(Living(group), std::min(kAsked, Living(before)))
            << "group " << id.value() << " lost a live voter on store " << r.store.value();
      }
      before_[id] = group.replicas;
    }
  }

 protected:
  std::mt19937 random_;
  uint64_t next_ = 2;
  std::map<GroupId, std::vector<Replica>> before_;
  uint64_t drained_ = 0, removed_ = 0, replaced_ = 0;
};

class OperatorsAtRandom : public Operators, public testing::WithParamInterface<uint32_t> {};

TEST_P(OperatorsAtRandom, LeaveEveryGroupItsVoters) {
  Run(GetParam());
  EXPECT_GT(drained_ + removed_ + replaced_, 0u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, OperatorsAtRandom, testing::Range(1u, 61u));

}  // namespace
}  // namespace kvd::shardctrler
