// Each party has a place in a line, which is deleted when its lease ends. The party that completes
// a round opens the barrier: it deletes the first places, and writes the number of the last of
// them.
#include "absl/strings/str_cat.h"
#include "client/src/recipes/place.h"
#include "proto/bytes.h"
#include "proto/error.h"

namespace kvd {
namespace {

constexpr char kParty = 'p';
// Their places are deleted in one transaction.
constexpr uint64_t kPartiesMax = 1000;

// Has the number of the last place that has passed.
std::string PassedOf(std::string_view name) { return std::string(name) + '!'; }

uint64_t NumberOr0(const std::optional<std::string>& value) {
  return value ? std::strtoull(value->c_str(), nullptr, 10) : 0;
}

// Opens the barrier if there are enough places.
absl::Status TryToOpen(Client* client, std::string_view name, uint64_t parties) {
  return client->Transact([&](Transaction& t) -> absl::Status {
    auto places = t.Scan(absl::StrCat(ToAbsl(name), "/"), absl::StrCat(ToAbsl(name), "0"), parties);
    if (!places.ok()) return places.status();
    if (places->size() < parties) return absl::OkStatus();
    for (const auto& [key, owner] : *places) t.Delete(key);
    t.Put(PassedOf(name), std::to_string(recipes::NumberIn(places->back().first).value_or(0)));
    return absl::OkStatus();
  });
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
  auto until = recipes::EndOf(wait);
  HoldOptions options;
  options.ttl = ttl;
  auto place = recipes::Place::Take(client, name, kParty, options);
  if (!place.ok()) return place.status();
  absl::Status tried = TryToOpen(client, name, parties);
  if (!tried.ok()) return tried;
  std::string passed = PassedOf(name);
  while (true) {
    ScanOptions number;
    number.start = passed;
    number.end = passed + '\0';
    auto rows = recipes::Read(client, number);
    if (!rows.ok()) return rows.status();
    // Else it may have been others that passed, without this one.
    if (!(*place)->Holds()) {
      return absl::AbortedError(absl::StrCat("barrier ", Printable(name),
                                             ": this program was cut off for too long: others may "
                                             "have passed with it, or not"));
    }
    bool open = !rows->rows.empty() && NumberOr0(rows->rows[0].second) >= (*place)->number();
    if (open) return absl::OkStatus();
    if (recipes::Clock::now() < until) {
      recipes::AwaitChange(client, number.start, number.end, rows->timestamp, until);
      continue;
    }
    auto left = Leave(client, (*place)->StillHeld().key);
    if (!left.ok()) return left.status();
    if (*left) {
      return absl::DeadlineExceededError(
          absl::StrCat("barrier ", Printable(name), ": not all of ", parties, " have come"));
    }
  }
}

}  // namespace kvd
