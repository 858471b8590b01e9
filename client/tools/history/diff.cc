#include "client/tools/history/diff.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "proto/util/budget.h"

namespace kvd::history {
namespace {

// Folds a sequence of changes into the first and the last state of each key.
class NetChanges {
 public:
  void Add(v1::WatchEvent& event) {
    auto [at, is_new] = keys_.try_emplace(std::move(*event.mutable_key()));
    States& states = at->second;
    if (is_new && event.has_previous())
      states.before = std::move(*event.mutable_previous()->mutable_value());
    if (is_new) bytes_ += kBytesPerKey + at->first.size() + SizeOf(states.before);
    bytes_ -= SizeOf(states.after);
    states.after.reset();
    if (!event.deleted()) states.after = std::move(*event.mutable_version()->mutable_value());
    bytes_ += SizeOf(states.after);
  }

  bool full() const { return bytes_ > Budget(size_t{64} << 20, 8 * kBytesPerKey); }

  void ForEach(const TakeDifference& take) const {
    for (const auto& [key, states] : keys_) {
      if (states.before != states.after) take({key, states.before, states.after});
    }
  }

 private:
  static constexpr size_t kBytesPerKey = 192;

  struct States {
    std::optional<std::string> before, after;
  };

  static size_t SizeOf(const std::optional<std::string>& value) {
    return value ? value->size() : 0;
  }

  std::map<std::string, States> keys_;
  size_t bytes_ = 0;
};

// Returns false, without any call of `take`, if the changes do not fit in memory.
absl::StatusOr<bool> DiffByChanges(HistoryReader* reader, const KeyRange& range, uint64_t since,
                                   uint64_t until, const TakeDifference& take) {
  NetChanges changes;
  absl::Status read =
      reader->Changes(range, since, until, /*previous=*/true, [&](v1::WatchEvent& event) {
        changes.Add(event);
        return changes.full() ? absl::CancelledError() : absl::OkStatus();
      });
  if (changes.full()) return false;
  if (!read.ok()) return read;
  changes.ForEach(take);
  return true;
}

absl::Status DiffByScans(Scanner& before, Scanner& after, const TakeDifference& take) {
  bool has_before = before.Next(), has_after = after.Next();
  while (true) {
    // The keys that a failed scan lacks are no differences.
    if (!has_before && !before.status().ok()) return before.status();
    if (!has_after && !after.status().ok()) return after.status();
    if (!has_before && !has_after) return absl::OkStatus();
    bool in_before = has_before && (!has_after || before.key() <= after.key());
    bool in_after = has_after && (!has_before || after.key() <= before.key());
    Difference difference;
    difference.key = in_before ? before.key() : after.key();
    if (in_before) difference.before = before.value().bytes;
    if (in_after) difference.after = after.value().bytes;
    if (difference.before != difference.after) take(difference);
    if (in_before) has_before = before.Next();
    if (in_after) has_after = after.Next();
  }
}

}  // namespace

absl::StatusOr<uint64_t> Diff(HistoryReader* reader, const KeyRange& range, uint64_t since,
                              uint64_t until, const TakeDifference& take) {
  if (until == 0) {
    absl::StatusOr<uint64_t> latest = reader->Latest(range);
    if (!latest.ok()) return latest;
    until = std::max(since, *latest);
  }
  absl::Status status = reader->Settle(range, since);
  if (status.ok()) status = reader->Settle(range, until);
  if (!status.ok()) return status;
  absl::StatusOr<bool> done = DiffByChanges(reader, range, since, until, take);
  if (!done.ok()) return done.status();
  if (!*done)
    status = DiffByScans(*reader->ScanAt(range, since), *reader->ScanAt(range, until), take);
  if (!status.ok()) return status;
  return until;
}

}  // namespace kvd::history
