#include "server/group/apply/range_changes.h"

#include <tuple>

#include "proto/types/error.h"
#include "server/storage/mvcc/mvcc_key.h"
#include "server/storage/mvcc/version.h"

namespace kvd::shard {

absl::StatusOr<std::optional<std::string>> ScanChanges(const storage::View& view, GroupId group,
                                                       const KeyRange& range, Timestamp since,
                                                       std::optional<uint64_t> bytes_max,
                                                       ChangedKey changed) {
  // Visiting a version takes time even if it is small.
  constexpr uint64_t kVersionBytes = 256;
  if (range.Empty()) return std::nullopt;
  auto [begin, end] = storage::VersionBounds(group, range);
  auto it = view.SeekFirst(
      {.lower = std::move(begin), .upper = std::move(end), .fill_cache = false, .above = since});
  uint64_t bytes = 0;
  while (it->Valid()) {
    const std::string prefix(storage::PrefixOf(it->key()));
    auto key = storage::UserKeyOf(it->key());
    if (!key) return CorruptionError("a stored version is malformed", prefix);
    if (bytes_max && bytes > *bytes_max) return key;
    auto in_key = [&] { return it->Valid() && storage::IsVersionOf(prefix, it->key()); };
    // Newest first: the first version that is no outcome decides.
    for (bool decided = false; !decided && in_key(); it->Next()) {
      bytes += kVersionBytes + it->key().size() + it->value().size();
      auto version = storage::DecodeVersion(it->value());
      if (!version) return CorruptionError("a stored version is malformed", *key);
      bool newer = storage::TimestampOf(it->key()) > since;
      decided = !newer || version->kind != storage::VersionKind::kOutcome;
      if (decided && newer && !changed(*key)) return std::nullopt;
    }
    if (!in_key()) continue;
    bytes += kVersionBytes + it->value().size();
    it->Seek(PrefixEnd(prefix));
  }
  if (!it->status().ok()) return it->status();
  return std::nullopt;
}

}  // namespace kvd::shard
