#include "client/tools/backup/live_comparison.h"

#include <xxhash.h>

#include <algorithm>
#include <iterator>

#include "client/tools/backup/source.h"
#include "client/tools/rows/sorted_comparison.h"
#include "proto/types/lease_records.h"
#include "proto/types/own_keys.h"
#include "proto/types/recipe_keys.h"
#include "proto/types/timestamp.h"

namespace kvd::backup {
namespace {

// Stores report expiry times approximately.
constexpr uint64_t kExpiryToleranceMs = 1'000;

std::pair<uint64_t, uint64_t> DigestOf(std::string_view bytes, uint64_t seed = 0) {
  XXH128_hash_t hash = XXH3_128bits_withSeed(bytes.data(), bytes.size(), seed);
  return {hash.high64, hash.low64};
}

}  // namespace

LiveComparison::KeyState LiveComparison::StateOf(const Row& row, const AttachedLeases& attached) {
  const v1::Version& version = row.version();
  uint64_t put_version = version.put_version() != 0 ? version.put_version() : version.version();
  auto found = attached.empty() ? attached.end() : attached.find({row.key(), put_version});
  uint64_t lease = found == attached.end() ? 0 : found->second;
  auto etcd_lease = static_cast<uint64_t>(version.etcd_lease().id());
  KeyState state;
  state.value_and_leases = DigestOf(version.value(), lease);
  state.value_and_leases.first ^= etcd_lease;
  if (version.expires_at() != 0) state.expiry_ms = MillisOf(Timestamp(version.expires_at()));
  bool unknown_lease = version.leased() && lease == 0 && etcd_lease == 0;
  // A restore removes the holders and waiters of locks, whether or not they are still alive.
  bool holds_lock = lease != 0 && recipes::NameOfPlace(row.key(), version.value());
  state.rewritten = row.deleted() || unknown_lease || holds_lock;
  return state;
}

bool LiveComparison::AreEqual(const KeyState& saved, const KeyState& live) {
  auto [early, late] = std::minmax(saved.expiry_ms, live.expiry_ms);
  return !saved.rewritten && !live.rewritten && saved.value_and_leases == live.value_and_leases &&
         late - early <= kExpiryToleranceMs;
}

bool LiveComparison::IsSelected(const Row& row) const {
  return !IsOwnKey(row.key()) && options_.range.Contains(row.key()) &&
         row.version().version() <= options_.at;
}

absl::StatusOr<bool> LiveComparison::Prepare() {
  absl::StatusOr<bool> sorted = ReadFrameBounds();
  if (!sorted.ok() || !*sorted) return sorted;
  absl::Status read = ReadLastChanges();
  if (read.ok()) read = ReadLiveLeases();
  if (!read.ok()) return read;
  return true;
}

// A frame is one page of a scan, but the pages of several shards are interleaved.
absl::StatusOr<bool> LiveComparison::ReadFrameBounds() {
  bool sorted = true;
  absl::Status read = ReadFrames(chain_.front(), [&](Rows& frame) {
    const auto& rows = frame.rows();
    auto descends = [](const Row& a, const Row& b) { return a.key() >= b.key(); };
    if (rows.empty()) return absl::OkStatus();
    sorted = sorted && std::adjacent_find(rows.begin(), rows.end(), descends) == rows.end() &&
             frames_.emplace(rows.begin()->key(), rows.rbegin()->key()).second;
    return absl::OkStatus();
  });
  if (!read.ok()) return read;
  auto overlap = [](const auto& a, const auto& b) { return a.second >= b.first; };
  return sorted && std::adjacent_find(frames_.begin(), frames_.end(), overlap) == frames_.end();
}

absl::Status LiveComparison::ReadLastChanges() {
  absl::Status status;
  uint64_t ordinal = 0;
  for (size_t i = 1; i < chain_.size() && status.ok(); ++i) {
    status = ReadRows(chain_[i], [&](const Row& row) {
      ++ordinal;
      if (IsSelected(row))
        changes_[DigestOf(row.key())] = {ordinal, StateOf(row, attached_),
                                         row.deleted() ? Verdict::kSkip : Verdict::kAbsent};
      return absl::OkStatus();
    });
  }
  return status;
}

absl::Status LiveComparison::ReadLiveLeases() {
  return ScanLiveKeys(options_.stores, {OwnKeysStart(), ""}, [this](const Row& row) {
    if (auto record = lease::ParseRecordKey(row.key()); record && !record->key.empty())
      live_attached_[{record->key, row.version().version()}] = record->lease;
    return absl::OkStatus();
  });
}

KeyRange LiveComparison::RangeOfFrame(const std::string& first_key) const {
  KeyRange range{options_.range.start, ClientsEnd(options_.range.end)};
  auto frame = frames_.find(first_key);
  if (frame == frames_.end()) return range;
  if (frame != frames_.begin()) range.start = std::max(range.start, first_key);
  if (++frame != frames_.end()) range.end = std::min(range.end, frame->first);
  return range;
}

absl::Status LiveComparison::CompareFrame(Rows& frame, const KeyRange& range, const TakeRow& take,
                                          const TakeSurplus& surplus) {
  Row* saved = nullptr;
  auto next = [&, index = 0]() mutable -> SortedComparison::Key {
    if (index == frame.rows_size()) return nullptr;
    saved = frame.mutable_rows(index++);
    return &saved->key();
  };
  SortedComparison with_frame(next, [&] {
    bool last =
        IsSelected(*saved) && (changes_.empty() || !changes_.contains(DigestOf(saved->key())));
    return take(*saved, last ? Verdict::kAbsent : Verdict::kSkip);
  });
  auto compare = [this](const KeyState& restored, const KeyState& live) {
    if (!AreEqual(restored, live)) return Verdict::kDiffers;
    ++unchanged_;
    return Verdict::kSkip;
  };
  absl::Status status = ScanLiveKeys(options_.stores, range, [&](const Row& live) {
    absl::StatusOr<bool> in_frame = with_frame.Match(live.key());
    if (!in_frame.ok()) return in_frame.status();
    KeyState state = StateOf(live, live_attached_);
    absl::Status reported;
    if (auto change = changes_.find(DigestOf(live.key())); change != changes_.end()) {
      change->second.verdict = compare(change->second.state, state);
    } else if (*in_frame && IsSelected(*saved)) {
      return take(*saved, compare(StateOf(*saved, attached_), state));
    } else {
      reported = surplus(live.key());
    }
    return reported.ok() && *in_frame ? take(*saved, Verdict::kSkip) : reported;
  });
  return status.ok() ? with_frame.Finish() : status;
}

absl::Status LiveComparison::Run(const TakeRow& take, const TakeSurplus& surplus) {
  Rows none;
  absl::Status status =
      frames_.empty()
          ? CompareFrame(none, RangeOfFrame(""), take, surplus)
          : ReadFrames(chain_.front(), [&](Rows& frame) {
              if (frame.rows().empty()) return absl::OkStatus();
              return CompareFrame(frame, RangeOfFrame(frame.rows(0).key()), take, surplus);
            });
  uint64_t ordinal = 0;
  for (size_t i = 1; i < chain_.size() && status.ok(); ++i) {
    status = ReadRows(chain_[i], [&](Row& row) {
      ++ordinal;
      auto last = changes_.find(DigestOf(row.key()));
      bool is_last = last != changes_.end() && last->second.ordinal == ordinal;
      return take(row, is_last ? last->second.verdict : Verdict::kSkip);
    });
  }
  return status;
}

}  // namespace kvd::backup
