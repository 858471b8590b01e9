#include "server/storage/layers/tombstone_iterator.h"

#include <algorithm>

#include "server/storage/engine/overwrite.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/mvcc/version.h"

namespace kvd::storage {
namespace {

// Whether a position is the key of a version, and not a bound between user keys.
bool NamesVersion(std::string_view position) {
  return IsVersionKey(position) && PrefixOf(position).ends_with(std::string_view("\0\1", 2));
}

std::string KeyAt(std::string_view prefix, Timestamp timestamp) {
  std::string key(prefix);
  AppendTimestamp(&key, timestamp);
  return key;
}

}  // namespace

std::span<const Timestamp> TombstoneIterator::TombstonesOn(std::string_view engine_key) {
  if (fragment_ == nullptr || engine_key < fragment_->lower || engine_key >= fragment_->upper) {
    auto next =
        std::partition_point(fragments_.begin(), fragments_.end(),
                             [engine_key](const Extent& e) { return e.upper <= engine_key; });
    if (next == fragments_.end() || engine_key < next->lower) return {};
    fragment_ = &*next;
  }
  const std::vector<Timestamp>& all = fragment_->tombstones;
  return {all.begin(), std::upper_bound(all.begin(), all.end(), newest_)};
}

Timestamp TombstoneIterator::EndOfValue(std::span<const Timestamp> tombstones) {
  std::optional<Version> version = DecodeVersion(versions_->value());
  std::string outcome;  // the key to return to
  while (version && version->kind == VersionKind::kOutcome) {
    if (outcome.empty()) outcome = versions_->key();
    versions_->Next();
    bool same_key = versions_->Valid() && IsVersionOf(prefix_, versions_->key());
    version = same_key ? DecodeVersion(versions_->value()) : std::nullopt;
  }
  // A malformed version is left for the reader to report.
  Timestamp end;
  if (version) {
    auto next =
        std::upper_bound(tombstones.begin(), tombstones.end(), TimestampOf(versions_->key()));
    if (next != tombstones.end() && version->IsLiveAt(*next)) end = *next;
  }
  if (outcome.empty()) return end;
  if (!versions_->Valid()) status_.Update(versions_->status());
  MoveTo(outcome);
  return end;
}

void TombstoneIterator::MoveTo(const std::string& key) {
  versions_->Seek(key);
  if (versions_->Valid() && versions_->key() == key) return;
  status_.Update(versions_->status());
  // Only a read that has missed the cache can end elsewhere.
  status_.Update(absl::InternalError("a version has disappeared during an iteration"));
}

void TombstoneIterator::Settle() {
  added_ = false;
  if (!Valid() || !IsVersionKey(versions_->key())) return;
  std::span<const Timestamp> tombstones = TombstonesOn(versions_->key());
  Timestamp stored = TimestampOf(versions_->key());
  if (!IsVersionOf(prefix_, versions_->key())) {
    Overwrite(PrefixOf(versions_->key()), &prefix_);
    upto_ = kTimestampMax;
  }
  auto next = std::lower_bound(tombstones.begin(), tombstones.end(), stored);
  Timestamp end = next != tombstones.end() && *next <= upto_ ? EndOfValue(tombstones) : Timestamp();
  added_ = end && stored <= end && end <= upto_;
  upto_ = (added_ ? end : stored) - 1;
  if (!added_) return;
  Overwrite(prefix_, &added_key_);
  AppendTimestamp(&added_key_, end);
}

void TombstoneIterator::Seek(std::string_view key) {
  status_ = absl::OkStatus();
  // The argument may be a view of this iterator's key.
  std::string sought(key);
  prefix_.clear();
  if (NamesVersion(sought)) {
    prefix_ = PrefixOf(sought);
    upto_ = TimestampOf(sought);
  }
  versions_->Seek(sought);
  Settle();
}

void TombstoneIterator::Next() {
  // An added tombstone replaces an outcome with the same timestamp.
  if (!added_ || versions_->key() == added_key_) versions_->Next();
  Settle();
}

std::string TombstoneIterator::LastAdded(const std::string& floor, const std::string& key) {
  if (!NamesVersion(key)) return "";
  for (Timestamp tombstone : TombstonesOn(key)) {
    std::string candidate = KeyAt(PrefixOf(key), tombstone);
    if (candidate > key) continue;
    if (candidate <= floor) break;
    Seek(candidate);
    if (!status().ok()) break;
    if (Valid() && this->key() == candidate) return candidate;
  }
  return "";
}

// An added tombstone precedes a stored version of its own key. Between the last stored pair and
// `key` there can therefore only be tombstones of the user key that `key` names.
void TombstoneIterator::SeekForPrev(std::string_view key) {
  const std::string sought(key);
  status_ = absl::OkStatus();
  added_ = false;
  versions_->SeekForPrev(sought);
  if (!status().ok()) return;
  std::string stored(versions_->Valid() ? versions_->key() : "");
  if (!LastAdded(stored, sought).empty() || !status().ok()) return;
  if (stored.empty()) {
    added_ = false;
    return versions_->SeekForPrev(sought);
  }
  Seek(stored);
  if (!Valid() || this->key() != stored) MoveTo(stored);
}

void TombstoneIterator::Prev() {
  std::string current(key());
  if (NamesVersion(current)) return SeekForPrev(KeyAt(PrefixOf(current), TimestampOf(current) + 1));
  versions_->Prev();
  if (Valid()) Seek(versions_->key());
}

std::string_view TombstoneIterator::value() const {
  static const std::string tombstone = Encode(Version{.kind = VersionKind::kTombstone});
  return added_ ? tombstone : versions_->value();
}

}  // namespace kvd::storage
