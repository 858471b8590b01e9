// Each party has a place in a line, which is deleted when its lease ends. The party that completes
// a round opens the barrier: it deletes the first places, and writes the number of the last of
// them.
#include <cstdlib>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/lib/connection/time_max.h"
#include "client/lib/recipes/entries.h"
#include "client/lib/recipes/place.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "proto/types/recipe_keys.h"

namespace kvd {
namespace {

// Their places are deleted in one transaction.
constexpr uint64_t kPartiesMax = 1000;

std::string PlacesOf(std::string_view name) { return std::string(name) + '/'; }

// Has the number of the last place that has passed.
std::string PassedOf(std::string_view name) { return std::string(name) + '!'; }

// Opens the barrier if there are enough places.
absl::Status TryToOpen(Client* client, std::string_view name, uint64_t parties) {
  while (true) {
    auto places = recipes::ReadEntries(client, PlacesOf(name), 0, recipes::kNumberMax, parties);
    if (!places.ok()) return places.status();
    if (places->rows.size() < parties) return absl::OkStatus();
    std::vector<Operation> open;
    open.reserve(parties + 1);
    for (const recipes::Entry& place : places->rows) open.push_back(Operation::Delete(place.key));
    open.push_back(Operation::Put(PassedOf(name), std::to_string(places->rows.back().number)));
    Condition unchanged = Condition::Unchanged(places->rows.front().key,
                                               places->rows.back().key + '\0', places->timestamp);
    auto opened = client->Batch(open, {.conditions = {unchanged}});
    if (!opened.ok() || opened->conditions_held) return opened.status();
  }
}

// For a party whose place is gone: OK if the barrier has opened for it, else ABORTED.
absl::Status CheckPassed(Client* client, std::string_view name, const recipes::Place& place) {
  auto passed = client->Get(PassedOf(name));
  if (!passed.ok()) return passed.status();
  // Else it may have been others that passed, without this one.
  if (!place.Holds()) {
    return absl::AbortedError(absl::StrCat("barrier ", Printable(name),
                                           ": this client was disconnected for too long: it is "
                                           "unknown whether the others passed with it"));
  }
  uint64_t last = passed->has_value() ? std::strtoull((*passed)->bytes.c_str(), nullptr, 10) : 0;
  if (last >= place.number()) return absl::OkStatus();
  return absl::AbortedError(absl::StrCat("barrier ", Printable(name), ": key ",
                                         Printable(place.key()), " was deleted while waiting"));
}

// Whether the place was still there.
absl::StatusOr<bool> Leave(Client* client, const std::string& place) {
  bool there = false;
  absl::Status done = client->Transact([&](Transaction& t) -> absl::Status {
    auto found = t.Get(place);
    if (!found.ok()) return found.status();
    there = found->has_value();
    if (there) t.Delete(place);
    return absl::OkStatus();
  });
  if (!done.ok()) return done;
  return there;
}

}  // namespace

absl::Status ArriveAtBarrier(Client* client, std::string_view name, uint64_t parties,
                             std::chrono::milliseconds wait, std::chrono::milliseconds ttl) {
  if (parties == 0) return LimitError("parties", 1, 0, "");
  if (parties > kPartiesMax) return LimitError("parties", kPartiesMax, parties, "");
  const auto until = std::chrono::steady_clock::now() + client::AtMostTimeMax(wait);
  v1::AcquireRequest request;
  request.set_name(std::string(name));
  request.set_mode(v1::AcquireRequest::PARTY);
  auto place = recipes::Place::Acquire(client, std::move(request), {.ttl = ttl, .wait = {}});
  if (!place.ok()) return place.status();
  absl::Status tried = TryToOpen(client, name, parties);
  if (!tried.ok()) return tried;
  uint64_t number = (*place)->number();
  while (true) {
    auto read = recipes::ReadEntries(client, PlacesOf(name), number, number, 1);
    if (!read.ok()) return read.status();
    if (read->rows.empty() || !(*place)->Holds()) {
      absl::Status passed = CheckPassed(client, name, **place);
      if (read->rows.empty()) (*place)->NoteDeleted();
      return passed;
    }
    if (std::chrono::steady_clock::now() < until) {
      recipes::AwaitChange(client, (*place)->key(), read->timestamp, until);
      continue;
    }
    auto left = Leave(client, (*place)->key());
    if (!left.ok()) return left.status();
    if (*left) {
      (*place)->NoteDeleted();
      return absl::DeadlineExceededError(absl::StrCat("barrier ", Printable(name), ": not all of ",
                                                      parties, " parties have arrived"));
    }
  }
}

}  // namespace kvd
