#include "mapreduce/coordinator/shares/slot_policy.h"

#include <algorithm>
#include <map>
#include <span>
#include <tuple>

#include "proto/foundation/base/check.h"

namespace kvd::jobs {
namespace {

// An attempt of a short job is on trial until this age: it is expected to end soon.
constexpr Duration kSlotTrial = milliseconds(200);
// The turn in a spare slot. It doubles with each preemption of the waiting job, so that a task of
// any length completes.
constexpr Duration kSlotTurn = std::chrono::seconds(2);
constexpr uint32_t kSlotTurnDoublingsMax = 20;
// Most tasks end within this time, and so equalise the shares without a loss of work.
constexpr Duration kSlotRebalanceAfter = std::chrono::seconds(10);

auto SubmitterRank(const Contender& job) {
  return std::tuple(job.submitter_running, job.submitter_last_attempt, job.submitter);
}

bool IsMoreDeserving(const Contender& a, const Contender& b) {
  auto rank = [](const Contender& job) {
    return std::tuple(SubmitterRank(job), -int64_t{job.priority}, job.running, job.id);
  };
  return rank(a) < rank(b);
}

bool HadFewerTurns(const Contender& a, const Contender& b) {
  auto rank = [](const Contender& job) {
    return std::tuple(SubmitterRank(job), -int64_t{job.priority}, job.usage.preemptions, job.id);
  };
  return rank(a) < rank(b);
}

// The newest job goes first, so that it does not wait for the trials of a burst of long ones.
bool IsLikelierShort(const Contender& a, const Contender& b) {
  return std::tuple(SubmitterRank(a), b.id) < std::tuple(SubmitterRank(b), a.id);
}

// The offers of a store whose regular slots are all taken.
class SpareSlots {
 public:
  explicit SpareSlots(const StoreSlots& store) : store_(store) {
    KVD_CHECK(store.occupants.size() >= store.regular);
    spare_ = std::span(store.occupants).subspan(store.regular);
    for (const Occupant& occupant : store.occupants) {
      ++held_[occupant.submitter];
      has_trial_ |= occupant.is_short && occupant.age < kSlotTrial;
    }
  }

  // Any job may take a spare slot, as long as short jobs keep one slot.
  std::optional<SlotOffer> OfferFirst(const Contender& job) const {
    if (spare_.size() + (has_trial_ ? 0 : 1) >= kSpareSlots || job.running > 0) return std::nullopt;
    if (!job.usage.IsShort() && IsOutranked(job)) return std::nullopt;
    return SlotOffer{job.id};
  }

  std::optional<SlotOffer> OfferLast(const Contender& job) const {
    if (job.running > 0 || !job.usage.IsShort()) return std::nullopt;
    if (spare_.size() < kSpareSlots) {
      if (store_.resuming && store_.resuming != job.id) return std::nullopt;
      return SlotOffer{job.id};
    }
    if (has_trial_) return std::nullopt;
    return SlotOffer{job.id, VictimAmong(spare_).id};
  }

  // Jobs that cannot all have a slot take turns in the spare ones.
  std::optional<SlotOffer> OfferTurn(const Contender& job) const {
    if (spare_.empty() || job.running > 0 || IsOutranked(job)) return std::nullopt;
    const Occupant& victim = VictimAmong(spare_);
    Duration turn = kSlotTurn * (1 << std::min(job.usage.preemptions, kSlotTurnDoublingsMax));
    bool entitled = victim.submitter == job.submitter || Lead(victim, job) > 0;
    bool due = entitled && job.waited >= kSlotTurn && victim.age >= turn;
    bool unequal = Lead(victim, job) > 1 && victim.age >= kSlotTrial;
    if (!due && !unequal) return std::nullopt;
    return SlotOffer{job.id, victim.id};
  }

  // Takes any slot from a submitter whose long attempts hold more than an equal share.
  std::optional<SlotOffer> OfferShare(const Contender& job) const {
    const Occupant& victim = VictimAmong(store_.occupants);
    if (Lead(victim, job) <= 1 || std::min(victim.age, job.age) < kSlotRebalanceAfter)
      return std::nullopt;
    return SlotOffer{job.id, victim.id};
  }

 private:
  int HeldBy(std::string_view submitter) const {
    auto it = held_.find(submitter);
    return it == held_.end() ? 0 : it->second;
  }

  int Lead(const Occupant& victim, const Contender& job) const {
    return HeldBy(victim.submitter) - HeldBy(job.submitter);
  }

  bool IsOutranked(const Contender& job) const {
    return std::any_of(store_.occupants.begin(), store_.occupants.end(), [&](const Occupant& it) {
      return it.submitter == job.submitter && it.priority > job.priority;
    });
  }

  // The youngest attempt of the submitter that holds the most slots.
  const Occupant& VictimAmong(std::span<const Occupant> occupants) const {
    KVD_CHECK(!occupants.empty());
    return *std::max_element(occupants.rbegin(), occupants.rend(),
                             [this](const Occupant& a, const Occupant& b) {
                               return HeldBy(a.submitter) < HeldBy(b.submitter);
                             });
  }

  const StoreSlots& store_;
  std::span<const Occupant> spare_;
  std::map<std::string_view, int> held_;
  bool has_trial_ = false;
};

}  // namespace

std::vector<SlotOffer> OfferSlot(const StoreSlots& store, std::vector<Contender> jobs) {
  std::vector<SlotOffer> offers;
  if (store.regular == 0) return offers;
  if (store.occupants.size() < store.regular) {
    std::sort(jobs.begin(), jobs.end(), IsMoreDeserving);
    offers.reserve(jobs.size());
    for (const Contender& job : jobs) offers.push_back({job.id});
    return offers;
  }
  const SpareSlots spare(store);
  auto add = [&](auto rule, auto order) {
    std::sort(jobs.begin(), jobs.end(), order);
    for (const Contender& job : jobs) {
      if (auto offer = (spare.*rule)(job)) offers.push_back(*offer);
    }
  };
  add(&SpareSlots::OfferFirst, IsMoreDeserving);
  add(&SpareSlots::OfferLast, IsLikelierShort);
  add(&SpareSlots::OfferTurn, HadFewerTurns);
  add(&SpareSlots::OfferShare, IsMoreDeserving);
  return offers;
}

}  // namespace kvd::jobs
