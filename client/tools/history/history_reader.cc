#include "client/tools/history/history_reader.h"

#include <optional>
#include <utility>

#include "client/tools/backup/source.h"
#include "proto/types/history_error.h"

namespace kvd::history {
namespace {

// Below every version. A timestamp of 0 would mean "now".
constexpr uint64_t kBeginning = 1;

ScanOptions OptionsAt(const KeyRange& range, uint64_t timestamp) {
  return {.start = range.start,
          .end = range.end,
          .read = {.consistency = Consistency::kSnapshot, .timestamp = timestamp}};
}

// The range that holds only `key`.
KeyRange RangeOf(const std::string& key) { return {key, key + '\0'}; }

}  // namespace

absl::StatusOr<uint64_t> HistoryReader::Latest(const KeyRange& range) {
  return backup::LatestTimestamp(stores_, range);
}

absl::Status HistoryReader::Settle(const KeyRange& range, uint64_t timestamp) {
  return backup::AdvanceGroups(stores_, timestamp, range);
}

absl::Status HistoryReader::Changes(const KeyRange& range, uint64_t after, uint64_t until,
                                    bool previous, const TakeEvent& take) {
  if (after >= until) return absl::OkStatus();
  v1::WatchRequest request;
  request.mutable_range()->set_start(range.start);
  request.mutable_range()->set_end(range.end);
  request.set_previous(previous);
  return backup::FollowChanges(stores_, std::move(request), after, until,
                               [&](backup::Rows& events, const std::string& /*resume*/) {
                                 for (v1::WatchEvent& event : *events.mutable_rows()) {
                                   absl::Status taken = take(event);
                                   if (!taken.ok()) return taken;
                                 }
                                 return absl::OkStatus();
                               });
}

absl::Status HistoryReader::ChangesUntilNow(const KeyRange& range, uint64_t after,
                                            const TakeEvent& take) {
  absl::StatusOr<uint64_t> now = Latest(range);
  return now.ok() ? Changes(range, after, *now, /*previous=*/false, take) : now.status();
}

absl::StatusOr<uint64_t> HistoryReader::Versions(const std::string& key, uint64_t after,
                                                 const TakeEvent& take) {
  KeyRange range = RangeOf(key);
  if (after != 0) {
    absl::Status status = Settle(range, after);
    if (status.ok()) status = ChangesUntilNow(range, after, take);
    if (!status.ok()) return status;
    return after;
  }
  bool taken = false;
  auto take_and_note = [&](v1::WatchEvent& event) {
    taken = true;
    return take(event);
  };
  // Each refusal names the beginning of the history, which may advance before the next attempt.
  for (uint64_t oldest = kBeginning;;) {
    absl::Status status = VersionsFrom(range, oldest, take_and_note);
    if (status.ok()) return oldest == kBeginning ? 0 : oldest;
    if (taken || !absl::IsOutOfRange(status)) return status;
    std::optional<Timestamp> retained = OldestRetained(status);
    if (!retained)
      return absl::FailedPreconditionError(
          "a store before version 0.3.0 cannot list the whole history: upgrade it, or use --since");
    if (retained->value() <= oldest) return status;
    oldest = retained->value();
  }
}

absl::Status HistoryReader::VersionsFrom(const KeyRange& key, uint64_t oldest,
                                         const TakeEvent& take) {
  auto live = client_->Get(key.start, OptionsAt(key, oldest).read);
  if (!live.ok()) return live.status();
  // Held back until the watch has started: before that, the caller can still begin again.
  auto take_live = [&] {
    std::optional<Value> value = std::exchange(*live, std::nullopt);
    if (!value) return absl::OkStatus();
    v1::WatchEvent event;
    event.set_key(key.start);
    event.mutable_version()->set_value(std::move(value->bytes));
    event.mutable_version()->set_version(value->version);
    event.mutable_version()->set_expires_at(value->expires_at);
    return take(event);
  };
  absl::Status status = ChangesUntilNow(key, oldest, [&](v1::WatchEvent& event) {
    absl::Status taken = take_live();
    return taken.ok() ? take(event) : taken;
  });
  return status.ok() ? take_live() : status;
}

std::unique_ptr<Scanner> HistoryReader::ScanAt(const KeyRange& range, uint64_t timestamp) {
  return client_->Scan(OptionsAt(range, timestamp));
}

}  // namespace kvd::history
