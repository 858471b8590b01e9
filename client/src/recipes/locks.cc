// Locks and elections: a place has its turn when the places before it allow it.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/src/recipes/place.h"
#include "proto/bytes.h"
#include "proto/error.h"

namespace kvd {

using recipes::Place;
using recipes::Rows;

namespace {

constexpr char kExclusive = 'x';
constexpr char kShared = 's';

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
  turn.has_come = [](const Rows& ahead) { return ahead.rows.empty(); };
  return Acquire(client, name, kExclusive, turn, options);
}

absl::StatusOr<std::unique_ptr<Held>> AcquireSharedLock(Client* client, std::string_view name,
                                                        const HoldOptions& options) {
  Place::Turn turn;
  turn.has_come = [](const Rows& ahead) {
    return std::none_of(ahead.rows.begin(), ahead.rows.end(),
                        [](const auto& row) { return row.second.starts_with(kExclusive); });
  };
  return Acquire(client, name, kShared, turn, options);
}

absl::StatusOr<std::unique_ptr<Held>> AcquirePermit(Client* client, std::string_view name,
                                                    uint64_t permits, const HoldOptions& options) {
  if (permits == 0) return LimitError("permits", 1, 0, "");
  Place::Turn turn;
  turn.limit = permits;
  turn.has_come = [permits](const Rows& ahead) { return ahead.rows.size() < permits; };
  return Acquire(client, name, kExclusive, turn, options);
}

absl::StatusOr<std::unique_ptr<Held>> Lead(Client* client, std::string_view name,
                                           const HoldOptions& options) {
  return AcquireLock(client, name, options);
}

absl::StatusOr<Leader> AwaitLeader(Client* client, std::string_view name, uint64_t other_than,
                                   std::chrono::milliseconds wait) {
  auto until = recipes::EndOf(wait);
  ScanOptions first;
  first.start = absl::StrCat(ToAbsl(name), "/");
  first.end = absl::StrCat(ToAbsl(name), "0");  // the character after '/'
  first.limit = 1;
  while (true) {
    auto rows = recipes::Read(client, first);
    if (!rows.ok()) return rows.status();
    Leader leader;
    if (!rows->rows.empty()) {
      leader.number = recipes::NumberIn(rows->rows[0].first).value_or(0);
      leader.owner = rows->rows[0].second.substr(1);
    }
    if (leader.number != other_than) return leader;
    if (recipes::Clock::now() >= until)
      return absl::DeadlineExceededError("the leader is still the same");
    recipes::AwaitChange(client, first.start, first.end, rows->timestamp, until);
  }
}

}  // namespace kvd
