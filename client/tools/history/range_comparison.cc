#include "client/tools/history/range_comparison.h"

#include <algorithm>
#include <memory>

#include "client/lib/kv/leased_rows.h"
#include "proto/foundation/base/budget.h"

namespace kvd::history {
namespace {

constexpr size_t kBytesPerKey = 320;

size_t SizeOf(const std::optional<v1::Version>& version) {
  return version ? version->value().size() : 0;
}

std::optional<KeyState> StateOf(const std::optional<v1::Version>& version) {
  if (!version) return std::nullopt;
  return KeyState{version->value(), version->version(), version->expires_at(), version->leased()};
}

KeyState StateOf(const Scanner& scanner) {
  const Value& value = scanner.value();
  return {value.bytes, value.version, value.expires_at, client::IsLeased(scanner)};
}

class LatestVersions {
 public:
  explicit LatestVersions(std::unique_ptr<Scanner> scan)
      : scan_(std::move(scan)), valid_(scan_->Next()) {}

  // Sets `superseded`. Requires: the keys ascend.
  absl::Status Mark(ChangedKey* changed) {
    while (valid_ && scan_->key() < changed->key) valid_ = scan_->Next();
    uint64_t version = valid_ && scan_->key() == changed->key ? scan_->value().version : 0;
    changed->superseded = version != (changed->after ? changed->after->version : 0);
    return scan_->status();
  }

 private:
  const std::unique_ptr<Scanner> scan_;
  bool valid_;
};

}  // namespace

void RangeComparison::Add(v1::WatchEvent& event) {
  if (event.version().version() > limit_) {
    if (auto known = keys_.find(event.key()); known != keys_.end()) known->second.superseded = true;
    return;
  }
  auto [at, is_new] = keys_.try_emplace(std::move(*event.mutable_key()));
  States& states = at->second;
  if (is_new && event.has_previous()) states.before = std::move(*event.mutable_previous());
  if (is_new) bytes_ += kBytesPerKey + at->first.size() + SizeOf(states.before);
  bytes_ -= SizeOf(states.after);
  states.after.reset();
  if (!event.deleted()) states.after = std::move(*event.mutable_version());
  bytes_ += SizeOf(states.after);
  scans_ = bytes_ > Budget(size_t{96} << 20, 8 * kBytesPerKey);
}

absl::Status RangeComparison::Advance(uint64_t until) {
  until = std::max(until, until_);
  absl::Status status = reader_->Settle(range_, since_);
  if (status.ok()) status = reader_->Settle(range_, until);
  if (!status.ok()) return status;
  if (!scans_) {
    status = reader_->Changes(range_, until_, until, /*previous=*/true, [&](v1::WatchEvent& event) {
      Add(event);
      return scans_ ? absl::CancelledError() : absl::OkStatus();
    });
  }
  until_ = until;
  if (!scans_) return status;
  keys_.clear();
  return absl::OkStatus();
}

absl::Status RangeComparison::AdvanceToNow() {
  absl::StatusOr<uint64_t> latest = reader_->Latest(range_);
  return latest.ok() ? Advance(*latest) : latest.status();
}

absl::Status RangeComparison::ForEach(const Take& take) const {
  if (scans_) return CompareScans(take);
  for (const auto& [key, states] : keys_) {
    absl::Status taken =
        take({key, StateOf(states.before), StateOf(states.after), states.superseded});
    if (!taken.ok()) return taken;
  }
  return absl::OkStatus();
}

absl::Status RangeComparison::CompareScans(const Take& take) const {
  std::unique_ptr<Scanner> before = reader_->ScanAt(range_, since_);
  std::unique_ptr<Scanner> after = reader_->ScanAt(range_, std::min(until_, limit_));
  std::optional<LatestVersions> latest;
  if (limit_ < until_) latest.emplace(reader_->ScanAt(range_, until_));
  bool has_before = before->Next(), has_after = after->Next();
  while (true) {
    // The keys that a failed scan lacks are not differences.
    if (!has_before && !before->status().ok()) return before->status();
    if (!has_after && !after->status().ok()) return after->status();
    if (!has_before && !has_after) return absl::OkStatus();
    bool in_before = has_before && (!has_after || before->key() <= after->key());
    bool in_after = has_after && (!has_before || after->key() <= before->key());
    ChangedKey changed;
    changed.key = in_before ? before->key() : after->key();
    if (in_before) changed.before = StateOf(*before);
    if (in_after) changed.after = StateOf(*after);
    if (!in_before || !in_after || changed.before->version != changed.after->version) {
      absl::Status taken = latest ? latest->Mark(&changed) : absl::OkStatus();
      if (taken.ok()) taken = take(changed);
      if (!taken.ok()) return taken;
    }
    if (in_before) has_before = before->Next();
    if (in_after) has_after = after->Next();
  }
}

}  // namespace kvd::history
