// Disks of a simulated cluster that are put back to what they were some time before, as a virtual
// machine's are by its snapshot: the store has forgotten what it promised since, and must find out
// before any of it counts.
#include <algorithm>

#include "tests/sim/world/world.h"

namespace kvd::sim {
namespace {

// A copy that decides alone can't be told by others in time:
// docs/internals/replication/cluster-identity.md.
bool DecidesAlone(NodeStore& store) {
  if (!store.running()) return true;
  const auto& groups = store.node().groups().all();
  return std::any_of(groups.begin(), groups.end(), [&](const auto& group) {
    const raft::Configuration& now = store.process().host->core(group.first).configuration();
    return now.voters.size() == 1 || now.outgoing.size() == 1;
  });
}

}  // namespace

// While everybody else has all that was acknowledged, as for a lost disk: it is one.
void World::ScheduleCopy() {
  scheduler_.After(milliseconds(copy_random_.Between(500, 8000)), [this] {
    if (!faulting_) return;
    ScheduleCopy();
    NodeStore& store = AnyStore(copy_random_);
    if (store.lost() || DecidesAlone(store)) return;
    auto copy = std::make_shared<NodeStore::Copy>(store.TakeCopy());
    scheduler_.After(milliseconds(copy_random_.Between(50, 5000)),
                     [this, id = store.id(), copy] { PutBack(id, *copy); });
  });
}

// Stores tell each other their counts with every message, and keep them: a copy that is so new that
// a store of the same group has not heard of anything later can't be told, by nobody.
bool World::IsKnownToBeOld(const NodeStore& store, const NodeStore::Copy& copy) const {
  return std::all_of(stores_.begin(), stores_.end(), [&](const auto& item) {
    const NodeStore& other = *item.second;
    if (&other == &store || other.lost()) return true;
    bool shares = std::any_of(
        store.log_disk().groups.begin(), store.log_disk().groups.end(), [&](const auto& group) {
          auto there = other.log_disk().groups.find(group.first);
          return there != other.log_disk().groups.end() && !there->second.record.removed;
        });
    return !shares || other.CountOf(store.id()) > copy.log_disk.count;
  });
}

void World::PutBack(StoreId id, const NodeStore::Copy& copy) {
  if (!faulting_) return;
  NodeStore& store = *stores_.at(id);
  // Without a write of its log in between nothing was promised, and nothing is forgotten.
  if (store.lost() || copy.log_disk.count == store.log_disk().count) return;
  if (!CanSpare(store) || !Survives(id) || !IsKnownToBeOld(store, copy)) return;
  if (store.running()) ++report_.crashes;
  store.PutBack(copy);
  ++report_.disks_put_back;
  StartLater(id);
  if (copy_random_.Chance(0.5)) return;
  // Once more, perhaps before the others have told it.
  scheduler_.After(milliseconds(copy_random_.Between(20, 4000)), [this, id] {
    NodeStore& store = *stores_.at(id);
    if (!faulting_ || !store.running()) return;
    store.Crash();
    ++report_.crashes;
    StartLater(id);
  });
}

}  // namespace kvd::sim
