#include "client/tools/history/range_comparison.h"

#include <algorithm>
#include <memory>

#include "client/lib/kv/leased_rows.h"
#include "client/tools/rows/sorted_comparison.h"
#include "proto/foundation/base/budget.h"
#include "proto/types/timestamp.h"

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

// `scan` outlives the result.
backup::SortedComparison CompareWith(Scanner* scan, std::function<absl::Status()> only_in_scan) {
  auto next = [scan]() -> backup::SortedComparison::Key {
    if (scan->Next()) return &scan->key();
    if (!scan->status().ok()) return scan->status();
    return nullptr;
  };
  return {next, std::move(only_in_scan)};
}

}  // namespace

bool AreEquivalent(const std::optional<KeyState>& a, const std::optional<KeyState>& b) {
  // Stores report expiry times approximately.
  constexpr uint64_t kExpiryTolerance = TimestampFromMillis(1'000).value();
  if (!a || !b) return !a && !b;
  auto [early, late] = std::minmax(a->expires_at, b->expires_at);
  return a->value == b->value && a->leased == b->leased && late - early <= kExpiryTolerance;
}

void RangeComparison::AddAfterLimit(const v1::WatchEvent& event) {
  auto known = keys_.find(event.key());
  if (known == keys_.end()) return;
  States& states = known->second;
  if (!reverted_.Contains(event.key(), event.version().version())) states.kept_write = true;
  if (states.kept_write) return;
  std::optional<v1::Version> present;
  if (!event.deleted()) present = event.version();
  states.diverged = !AreEquivalent(StateOf(states.after), StateOf(present));
  if (!states.diverged) states.after = std::move(present);
}

// A scan shows only the latest version, which can hide an earlier write of the same value.
absl::Status RangeComparison::CollectKeptWrites() {
  if (reverted_.empty() || until_ <= kept_writes_until_) return absl::OkStatus();
  uint64_t after = std::exchange(kept_writes_until_, until_);
  return reader_->Changes(range_, after, until_, /*previous=*/false, [this](v1::WatchEvent& event) {
    if (!reverted_.Contains(event.key(), event.version().version()))
      kept_writes_.insert(std::hash<std::string_view>()(event.key()));
    return absl::OkStatus();
  });
}

void RangeComparison::Add(v1::WatchEvent& event) {
  if (event.version().version() > limit_) return AddAfterLimit(event);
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
  return CollectKeptWrites();
}

absl::Status RangeComparison::AdvanceToNow() {
  absl::StatusOr<uint64_t> latest = reader_->Latest(range_);
  return latest.ok() ? Advance(*latest) : latest.status();
}

absl::Status RangeComparison::ForEach(const Take& take) const {
  if (scans_) return CompareScans(take);
  for (const auto& [key, states] : keys_) {
    absl::Status taken = take(
        {key, StateOf(states.before), StateOf(states.after), states.kept_write || states.diverged});
    if (!taken.ok()) return taken;
  }
  return absl::OkStatus();
}

absl::Status RangeComparison::CompareScans(const Take& take) const {
  std::unique_ptr<Scanner> before = reader_->ScanAt(range_, since_);
  std::unique_ptr<Scanner> after = reader_->ScanAt(range_, std::min(until_, limit_));
  std::unique_ptr<Scanner> latest = limit_ < until_ ? reader_->ScanAt(range_, until_) : nullptr;
  std::optional<backup::SortedComparison> with_latest;
  if (latest) with_latest.emplace(CompareWith(latest.get(), absl::OkStatus));
  auto report = [&](ChangedKey changed) {
    if (!latest) return take(changed);
    absl::StatusOr<bool> exists = with_latest->Match(changed.key);
    if (!exists.ok()) return exists.status();
    std::optional<KeyState> present = *exists ? std::optional(StateOf(*latest)) : std::nullopt;
    if (reverted_.empty()) {
      changed.superseded =
          (present ? present->version : 0) != (changed.after ? changed.after->version : 0);
    } else {
      changed.superseded = kept_writes_.contains(std::hash<std::string_view>()(changed.key)) ||
                           !AreEquivalent(changed.after, present);
    }
    if (!changed.superseded) changed.after = present;
    return take(changed);
  };
  backup::SortedComparison with_before = CompareWith(before.get(), [&] {
    return report({before->key(), StateOf(*before), std::nullopt});
  });
  while (after->Next()) {
    absl::StatusOr<bool> existed = with_before.Match(after->key());
    if (!existed.ok()) return existed.status();
    if (*existed && before->value().version == after->value().version) continue;
    absl::Status taken = report(
        {after->key(), *existed ? std::optional(StateOf(*before)) : std::nullopt, StateOf(*after)});
    if (!taken.ok()) return taken;
  }
  return after->status().ok() ? with_before.Finish() : after->status();
}

}  // namespace kvd::history
