// Locks and elections: a place has its turn when the places before it allow it.
#include <algorithm>
#include <vector>

#include "client/lib/recipes/place.h"
#include "proto/types/error.h"

namespace kvd {

using recipes::Entry;
using recipes::kExclusive;
using recipes::kShared;
using recipes::Place;

namespace {

absl::StatusOr<std::unique_ptr<Held>> Acquire(Client* client, std::string_view name, char kind,
                                              const Place::Turn& turn, const HoldOptions& options) {
  auto place = Place::Take(client, name, kind, options);
  if (!place.ok()) return place.status();
  absl::Status come = (*place)->Await(turn, options.wait);
  if (come.ok()) return *std::move(place);
  // Else the places behind would wait for this one until its lease ends.
  (void)(*place)->Release();
  return come;
}

}  // namespace

absl::StatusOr<std::unique_ptr<Held>> AcquireLock(Client* client, std::string_view name,
                                                  const HoldOptions& options) {
  Place::Turn turn;
  turn.last_only = true;
  turn.has_come = [](const std::vector<Entry>& ahead) { return ahead.empty(); };
  return Acquire(client, name, kExclusive, turn, options);
}

absl::StatusOr<std::unique_ptr<Held>> AcquireSharedLock(Client* client, std::string_view name,
                                                        const HoldOptions& options) {
  Place::Turn turn;
  turn.has_come = [](const std::vector<Entry>& ahead) {
    return std::none_of(ahead.begin(), ahead.end(),
                        [](const Entry& row) { return row.value.bytes.starts_with(kExclusive); });
  };
  return Acquire(client, name, kShared, turn, options);
}

absl::StatusOr<std::unique_ptr<Held>> AcquirePermit(Client* client, std::string_view name,
                                                    uint64_t permits, const HoldOptions& options) {
  if (permits == 0) return LimitError("permits", 1, 0, "");
  Place::Turn turn;
  turn.limit = permits;
  turn.has_come = [permits](const std::vector<Entry>& ahead) { return ahead.size() < permits; };
  return Acquire(client, name, kExclusive, turn, options);
}

absl::StatusOr<std::unique_ptr<Held>> Lead(Client* client, std::string_view name,
                                           const HoldOptions& options) {
  return AcquireLock(client, name, options);
}

absl::StatusOr<Leader> AwaitLeader(Client* client, std::string_view name, uint64_t other_than,
                                   std::chrono::milliseconds wait) {
  auto until = recipes::EndOf(wait);
  recipes::EntryQuery first{.prefix = recipes::LineOf(name), .limit = 1};
  while (true) {
    auto rows = recipes::ReadEntries(client, first);
    if (!rows.ok()) return rows.status();
    Leader leader;
    if (!rows->rows.empty()) {
      const Entry& place = rows->rows[0];
      leader.number = place.number;
      if (!place.value.bytes.empty()) leader.owner = place.value.bytes.substr(1);
    }
    if (leader.number != other_than) return leader;
    if (recipes::Clock::now() >= until)
      return absl::DeadlineExceededError("the leader has not changed");
    recipes::AwaitChange(client, {first}, rows->timestamp, until);
  }
}

}  // namespace kvd
