// Shares the slots of one store among submitters and their jobs. Pure.
//
// A store has one regular slot for each job thread, and kSpareSlots more. The spare slots are for
// jobs that have no attempt anywhere, and the last one only for short jobs. An attempt is in a
// spare slot while older attempts fill the regular ones. To preempt an attempt is to cancel it: a
// paused attempt would keep its memory.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "mapreduce/coordinator/state/types.h"
#include "proto/foundation/runtime/time.h"

namespace kvd::jobs {

inline constexpr uint32_t kSpareSlots = 2;

// The use that a job has made of slots.
struct SlotUsage {
  Duration held = Duration::zero();  // by attempts that have ended
  uint32_t preemptions = 0;

  bool IsShort() const { return preemptions == 0 && held < std::chrono::seconds(2); }
};

// A job that may have a task to start.
struct Contender {
  JobId id;
  std::string_view submitter;
  uint32_t priority = 0;
  SlotUsage usage;
  uint32_t running = 0;                 // its attempts on all stores
  uint32_t submitter_running = 0;       // the same for all jobs of its submitter
  uint64_t submitter_last_attempt = 0;  // the number of the submitter's latest attempt
  Duration age = Duration::zero();      // since its start
  Duration waited = Duration::zero();   // without an attempt
};

// An attempt that runs on the store.
struct Occupant {
  AttemptId id;
  std::string_view submitter;
  uint32_t priority = 0;
  bool is_short = false;  // its job is
  Duration age = Duration::zero();
};

struct StoreSlots {
  uint32_t regular = 0;
  std::vector<Occupant> occupants;  // the oldest first
  // A short job that has just completed a task here. The last slot is kept for its next stage.
  JobId resuming;
};

struct SlotOffer {
  JobId job;
  std::optional<AttemptId> preempts = std::nullopt;
};

// The jobs that may start one more attempt on the store, the most deserving first. A job may be
// listed more than once.
std::vector<SlotOffer> OfferSlot(const StoreSlots& store, std::vector<Contender> jobs);

}  // namespace kvd::jobs
