#include "server/storage/mvcc/mvcc_reader.h"

#include <algorithm>
#include <limits>

#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/foundation/runtime/attempt.h"
#include "proto/types/error.h"
#include "server/storage/engine/overwrite.h"
#include "server/storage/mvcc/gc_filter.h"
#include "server/storage/mvcc/saved_version.h"

namespace kvd::storage {
namespace {

absl::Status Malformed(std::string_view engine_key) {
  return CorruptionError("a stored version is malformed",
                         UserKeyOf(engine_key).value_or(std::string(engine_key)));
}

absl::Status CheckSum(std::string_view user_key, const Version& v) {
  if (v.kind != VersionKind::kValue || ValueChecksum(user_key, v.value) == v.crc32c) {
    return absl::OkStatus();
  }
  return CorruptionError("a stored value does not match its checksum", user_key);
}

// Stepping over a version reads its value. Beyond this size a seek is cheaper than more steps.
constexpr size_t kSteppedOverBytesMax = size_t{64} << 10;

// What a version of this size counts towards ScanOptions::examined_max, beyond 1.
uint64_t ExtraWeight(const ScanOptions& options, size_t bytes) {
  return options.examined_unit_bytes == 0 ? 0 : bytes / options.examined_unit_bytes;
}

IterateOptions OnePrefix(const std::string& prefix) {
  IterateOptions options;
  options.lower = prefix;
  options.upper = PrefixEnd(prefix);
  options.one_prefix = true;
  return options;
}

}  // namespace

absl::Status CheckVersion(std::string_view engine_key, std::string_view value) {
  auto user_key = IsStagedKey(engine_key) ? StagedUserKeyOf(engine_key) : UserKeyOf(engine_key);
  auto version = DecodeVersion(value);
  if (!user_key || !version) return Malformed(engine_key);
  return CheckSum(*user_key, *version);
}

StoredVersion::StoredVersion(Timestamp timestamp, std::string bytes_in)
    : timestamp(timestamp), bytes(std::move(bytes_in)) {
  auto decoded = DecodeVersion(bytes);
  KVD_CHECK(decoded.has_value());  // checked by whoever read the bytes
  version = *decoded;
}

absl::StatusOr<std::optional<StoredVersion>> MvccReader::Get(std::string_view user_key,
                                                             Timestamp at) const {
  auto found = Newest(user_key, at);
  if (found.ok() && found->has_value() && !(*found)->version.IsLiveAt(at)) found->reset();
  return found;
}

absl::StatusOr<std::optional<StoredVersion>> MvccReader::Newest(std::string_view user_key,
                                                                Timestamp at) const {
  if (const StagedOutput* output = overlay_.Find(user_key, at)) {
    auto row = StagedRow(user_key, *output);
    if (!row.ok() || row->has_value() || !output->merge) return row;
  }
  return NewestVersion(user_key, at);
}

absl::StatusOr<std::optional<StoredVersion>> MvccReader::NewestVersion(std::string_view user_key,
                                                                       Timestamp at) const {
  std::string sought = VersionsPrefix(group_, user_key);
  auto it = view_->NewIterator(OnePrefix(sought));
  AppendTimestamp(&sought, at);
  for (it->Seek(sought); it->Valid(); it->Next()) {
    auto version = DecodeVersion(it->value());
    if (!version) return Malformed(it->key());
    if (version->kind == VersionKind::kOutcome) continue;
    Attempt::CountBytes(it->value().size());
    absl::Status sum = version->IsLiveAt(at) ? CheckSum(user_key, *version) : absl::OkStatus();
    if (!sum.ok()) return sum;
    return std::optional<StoredVersion>(std::in_place, TimestampOf(it->key()),
                                        std::string(it->value()));
  }
  if (!it->status().ok()) return it->status();
  return std::nullopt;
}

absl::StatusOr<std::optional<StoredVersion>> MvccReader::FindWriter(std::string_view user_key,
                                                                    Timestamp after,
                                                                    const WriterId& writer) const {
  constexpr uint64_t kUnbounded = std::numeric_limits<uint64_t>::max();
  auto page = SearchWriter(user_key, after, after + 1, writer, kUnbounded);
  if (page.ok() && !page->found)
    page = SearchWriter(user_key, after + 1, kTimestampMax, writer, kUnbounded);
  if (!page.ok()) return page.status();
  if (!page->found) return std::nullopt;
  return At(user_key, page->found);
}

absl::StatusOr<MvccReader::WriterPage> MvccReader::SearchWriter(std::string_view user_key,
                                                                Timestamp after, Timestamp upto,
                                                                const WriterId& writer,
                                                                uint64_t bytes_max) const {
  // Visiting a version takes time even if it is small.
  constexpr uint64_t kVersionBytes = 256;
  std::string sought = VersionsPrefix(group_, user_key);
  auto it = view_->NewIterator(OnePrefix(sought));
  AppendTimestamp(&sought, upto);
  uint64_t bytes = 0;
  for (it->Seek(sought); it->Valid() && TimestampOf(it->key()) > after; it->Next()) {
    if (bytes > bytes_max) return WriterPage{.resume = TimestampOf(it->key())};
    auto version = DecodeVersion(it->value());
    if (!version) return Malformed(it->key());
    if (version->writer == writer) return WriterPage{.found = TimestampOf(it->key())};
    bytes += kVersionBytes + it->value().size();
  }
  if (!it->status().ok()) return it->status();
  return WriterPage();
}

absl::StatusOr<std::optional<StoredVersion>> MvccReader::At(std::string_view user_key,
                                                            Timestamp timestamp) const {
  auto bytes = view_->Get(VersionKey(group_, user_key, timestamp));
  if (!bytes.ok()) return bytes.status();
  if (!bytes->has_value()) return std::nullopt;
  Attempt::CountBytes((*bytes)->size());
  absl::Status whole = CheckVersion(VersionKey(group_, user_key, timestamp), **bytes);
  if (!whole.ok()) return whole;
  return std::optional<StoredVersion>(std::in_place, timestamp, **std::move(bytes));
}

absl::StatusOr<std::optional<std::string>> MvccReader::Scan(const ScanOptions& options,
                                                            const Row& row) const {
  if (options.range.Empty()) return std::nullopt;
  if (!overlay_.empty() && !options.saved) return ScanPieces(options, row);
  uint64_t examined = 0;
  return ScanVersions(options, row, &examined);
}

MvccReader::Scanned MvccReader::ScanVersions(const ScanOptions& options, const Row& row,
                                             uint64_t* examined) const {
  return options.reverse ? ScanReverse(options, row, examined)
                         : ScanForward(options, row, examined);
}

MvccReader::Scanned MvccReader::ScanForward(const ScanOptions& options, const Row& row,
                                            uint64_t* examined) const {
  IterateOptions iterate;
  std::tie(iterate.lower, iterate.upper) = VersionBounds(group_, options.range);
  iterate.fill_cache = options.fill_cache;
  iterate.bulk = options.bulk;
  // The hint changes the number of dead keys that the scan sees.
  if (options.dead_max == 0 && !options.saved) iterate.live_at = options.at;
  auto it = view_->NewIterator(iterate);
  std::string user_key;
  std::string done_prefix;   // of the key that is decided already
  std::string first_prefix;  // not given back: who goes on there would get no further
  int skipped = 0;
  uint64_t dead = 0;
  for (it->Seek(iterate.lower); it->Valid();) {
    std::string_view key = it->key();
    std::string_view prefix = PrefixOf(key);
    if (*examined == 0) first_prefix = prefix;
    if (++*examined > options.examined_max && options.examined_max != 0 && prefix != done_prefix &&
        prefix != first_prefix) {
      auto here = UserKeyOf(key);
      if (!here) return Malformed(key);
      return here;
    }
    if (options.examined_unit_bytes != 0)
      *examined += ExtraWeight(options, key.size() + it->value().size());
    if (prefix == done_prefix) {
      // A key with a long history: jump over the rest of it.
      if (++skipped > 8 || (!options.bulk && it->value().size() > kSteppedOverBytesMax)) {
        it->Seek(PrefixEnd(done_prefix));
        skipped = 0;
      } else {
        it->Next();
      }
      continue;
    }
    skipped = 0;
    Timestamp timestamp = TimestampOf(key);
    if (timestamp > options.at) {
      std::string sought(prefix);
      AppendTimestamp(&sought, options.at);
      // After a bulk change every key has one newer version, and a step is cheaper than a seek.
      if (it->value().size() <= kSteppedOverBytesMax) it->Next();
      if (it->Valid() && it->key() < sought) it->Seek(sought);
      continue;
    }
    auto version = DecodeVersion(it->value());
    if (!version || !AssignUserKey(key, &user_key)) return Malformed(key);
    if (options.saved) {
      Overwrite(prefix, &done_prefix);
      if (timestamp == options.at && IsSaved(*version)) {
        const auto [written, original] = OriginalOf(*version);
        if (absl::Status sum = CheckSum(user_key, original); !sum.ok()) return sum;
        if (!row(user_key, written, original)) return std::nullopt;
      }
    } else if (version->kind != VersionKind::kOutcome) {
      Overwrite(prefix, &done_prefix);
      if (version->IsLiveAt(options.at)) {
        absl::Status sum = CheckSum(user_key, *version);
        if (!sum.ok()) return sum;
        if (!row(user_key, timestamp, *version)) return std::nullopt;
      } else if (timestamp > options.safe_point || !IsDead(*version, options.safe_point)) {
        if (options.dead_max != 0 && ++dead > options.dead_max) return std::optional(user_key);
      }
    }
    it->Next();
  }
  if (!it->status().ok()) return it->status();
  return std::nullopt;
}

MvccReader::Scanned MvccReader::ScanReverse(const ScanOptions& options, const Row& row,
                                            uint64_t* examined) const {
  IterateOptions iterate;
  std::tie(iterate.lower, iterate.upper) = VersionBounds(group_, options.range);
  iterate.fill_cache = options.fill_cache;
  iterate.live_at = options.at;
  auto it = view_->NewIterator(iterate);
  for (it->SeekForPrev(iterate.upper); it->Valid();) {
    std::string prefix(PrefixOf(it->key()));
    auto user_key = UserKeyOf(it->key());
    if (!user_key) return Malformed(it->key());
    if (options.examined_max != 0 && ++*examined > options.examined_max) return user_key;
    auto found = NewestVersion(*user_key, options.at);
    if (!found.ok()) return found.status();
    size_t newest_bytes = found->has_value() ? (*found)->bytes.size() : 0;
    *examined += ExtraWeight(options, std::max(newest_bytes, it->value().size()));
    if (found->has_value() && (*found)->version.IsLiveAt(options.at) &&
        !row(*user_key, (*found)->timestamp, (*found)->version)) {
      return std::nullopt;
    }
    it->SeekForPrev(prefix);
  }
  if (!it->status().ok()) return it->status();
  return std::nullopt;
}

absl::Status MvccReader::DeltaScan(const KeyRange& range, Timestamp after, Timestamp upto,
                                   const Row& row) const {
  if (range.Empty()) return absl::OkStatus();
  IterateOptions iterate;
  std::tie(iterate.lower, iterate.upper) = VersionBounds(group_, range);
  iterate.fill_cache = false;
  auto it = view_->NewIterator(iterate);
  for (it->Seek(iterate.lower); it->Valid(); it->Next()) {
    Timestamp timestamp = TimestampOf(it->key());
    if (timestamp <= after || timestamp > upto) continue;
    auto version = DecodeVersion(it->value());
    auto user_key = UserKeyOf(it->key());
    if (!version || !user_key) return Malformed(it->key());
    absl::Status sum = CheckSum(*user_key, *version);
    if (!sum.ok()) return sum;
    if (!row(*user_key, timestamp, *version)) return absl::OkStatus();
  }
  return it->status();
}

absl::Status MvccReader::KeyHistory(const std::string& user_key, Timestamp after, Timestamp upto,
                                    const Row& row) const {
  std::string sought = VersionsPrefix(group_, user_key);
  IterateOptions iterate;
  iterate.lower = sought;
  iterate.upper = PrefixEnd(sought);
  iterate.fill_cache = false;
  auto it = view_->NewIterator(iterate);
  AppendTimestamp(&sought, after + 1);
  for (it->SeekForPrev(sought); it->Valid() && TimestampOf(it->key()) <= upto; it->Prev()) {
    auto version = DecodeVersion(it->value());
    if (!version) return Malformed(it->key());
    absl::Status sum = CheckSum(user_key, *version);
    if (!sum.ok()) return sum;
    if (!row(user_key, TimestampOf(it->key()), *version)) return absl::OkStatus();
  }
  return it->status();
}

absl::StatusOr<std::optional<std::string>> MvccReader::GetRecord(std::string_view key,
                                                                 Timestamp at) const {
  auto found = Get(key, at);
  if (!found.ok()) return found.status();
  if (!found->has_value()) return std::nullopt;
  return std::string((*found)->version.value);
}

absl::Status MvccReader::ScanRecords(const KeyRange& range, Timestamp at,
                                     const Visitor& visit) const {
  auto row = [&](const std::string& key, Timestamp, const Version& version) {
    return visit(key, version.value);
  };
  return Scan({.range = range, .at = at}, row).status();
}

}  // namespace kvd::storage
