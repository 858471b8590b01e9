#include "client/lib/recipes/place.h"

#include <algorithm>
#include <charconv>

#include "absl/strings/str_cat.h"
#include "client/lib/kv/kept_lease.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/timestamp.h"

namespace kvd::recipes {
namespace {

// The cluster's time in microseconds, with the timestamp's counter in place of the fraction of a
// millisecond. It has 16 digits, and is exact as a double, until the year 2255.
uint64_t NumberAt(Timestamp time) {
  uint64_t millis = MillisOf(time);
  uint64_t counter = time.value() - TimestampFromMillis(millis).value();
  return millis * 1'000 + std::min<uint64_t>(counter, 999);
}

// The timestamp of a read of the key: it is at or above the key's last write or deletion.
absl::StatusOr<Timestamp> TimeAt(Client* client, const std::string& key) {
  auto scanner = client->Scan({.start = key, .end = key + '\0', .keys_only = true});
  while (scanner->Next()) {
  }
  if (!scanner->status().ok()) return scanner->status();
  return Timestamp(scanner->timestamp());
}

// The counter orders places, also those of clients that only increment it. A delete or a restore
// can lower it; the clock keeps numbers from repeating then.
absl::StatusOr<uint64_t> IssueNumber(Client* client, const std::string& counter, Transaction& t) {
  auto value = t.Get(counter);
  if (!value.ok()) return value.status();
  if (!value->has_value()) {
    // A scan also conflicts with a counter that is created and deleted again before the commit.
    auto absent = t.Scan(counter, counter + '\0');
    if (!absent.ok()) return absent.status();
  }
  std::string text = value->value_or("0");
  uint64_t last = 0;
  auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), last);
  if (error != std::errc() || end != text.data() + text.size() || last >= kNumberMax) {
    return absl::FailedPreconditionError(absl::StrCat("key ", Printable(counter), " has the value ",
                                                      Printable(text), ", not a number below ",
                                                      kNumberMax));
  }
  auto now = TimeAt(client, counter);
  if (!now.ok()) return now.status();
  uint64_t number = std::max(last + 1, NumberAt(*now));
  t.Put(counter, std::to_string(number));
  return number;
}

}  // namespace

absl::StatusOr<std::unique_ptr<Place>> Place::Take(Client* client, std::string_view name, char kind,
                                                   const HoldOptions& options) {
  std::unique_ptr<Place> place(new Place(client, name));
  LeaseOptions lease;
  lease.ttl = options.ttl;
  lease.on_lost = options.on_lost;
  auto granted = client->Grant(lease);
  if (!granted.ok()) return granted.status();
  place->lease_ = *std::move(granted);
  auto take = [&](Transaction& t) -> absl::Status {
    auto number = IssueNumber(client, CounterOf(name), t);
    if (!number.ok()) return number.status();
    place->number_ = *number;
    place->key_ = NumberedKey(LineOf(name), *number);
    return t.PutWithLease(place->key_, kind + options.owner, place->lease_->id());
  };
  absl::Status taken = client->Transact(take);
  if (!taken.ok()) return taken;
  return place;
}

absl::Status Place::Await(const Turn& turn, std::chrono::milliseconds wait) {
  Clock::time_point until = EndOf(wait);
  // With this place: it must exist in the snapshot in which its turn has come.
  EntryQuery line{.prefix = LineOf(name_),
                  .last = number_,
                  .limit = turn.last_only ? 2 : turn.limit,
                  .reverse = turn.last_only};
  while (true) {
    auto read = ReadEntries(client_, line);
    if (!read.ok()) return read.status();
    if (!lease_->Holds())
      return absl::AbortedError("this client's lease has expired or was revoked: try again");
    std::vector<Entry>& ahead = read->rows;
    bool cut_off = !line.reverse && line.limit != 0 && ahead.size() == line.limit;
    auto own = std::find_if(ahead.begin(), ahead.end(),
                            [this](const Entry& entry) { return entry.number == number_; });
    if (own != ahead.end()) {
      version_ = own->value.version;
      ahead.erase(own);
    } else if (!cut_off) {
      return absl::AbortedError(
          absl::StrCat("key ", Printable(key_), " was deleted while waiting: try again"));
    }
    if (turn.has_come(ahead)) {
      client::DependOn(lease_.get(), {key_, version_});
      return absl::OkStatus();
    }
    if (Clock::now() >= until) {
      std::string_view owner = ahead.front().value.bytes;
      owner.remove_prefix(std::min<size_t>(owner.size(), 1));
      return absl::DeadlineExceededError(absl::StrCat(
          Printable(name_), " is held", owner.empty() ? "" : " by ", Printable(owner)));
    }
    EntryQuery watched{
        .prefix = line.prefix, .first = turn.last_only ? ahead.front().number : 0, .last = number_};
    AwaitChange(client_, {watched}, read->timestamp, until);
  }
}

Clock::time_point Place::HeldUntil() const {
  return dynamic_cast<const client::KeptLease&>(*lease_).HeldUntil();
}

}  // namespace kvd::recipes
