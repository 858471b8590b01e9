// Reading what is to become versions: rows of outputs that count already.
#include <algorithm>

#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "server/storage/mvcc/mvcc_reader.h"

namespace kvd::storage {
namespace {

// Goes through the rows of one output in a range, in either direction.
class StagedCursor {
 public:
  StagedCursor(const View& view, GroupId group, const StagedOutput& output,
               const ScanOptions& options)
      : token_(output.token), reverse_(options.reverse) {
    IterateOptions iterate;
    std::tie(iterate.lower, iterate.upper) = StagedBounds(group, options.range);
    iterate.fill_cache = options.fill_cache;
    it_ = view.NewIterator(iterate);
    reverse_ ? it_->SeekForPrev(iterate.upper) : it_->Seek(iterate.lower);
    Look();
  }

  // There is a row, or something that can't be read.
  bool Valid() const { return status_.ok() && it_->Valid(); }
  const absl::Status& status() const { return status_; }
  const std::string& key() const { return key_; }
  const Version& version() const { return version_; }
  void Next() {
    reverse_ ? it_->Prev() : it_->Next();
    Look();
  }

 private:
  void Look() {
    while (it_->Valid() && TimestampOf(it_->key()) != token_) reverse_ ? it_->Prev() : it_->Next();
    status_ = it_->Valid() ? CheckVersion(it_->key(), it_->value()) : it_->status();
    if (!Valid()) return;
    key_ = *StagedUserKeyOf(it_->key());
    version_ = *DecodeVersion(it_->value());
  }

  const Timestamp token_;
  const bool reverse_;
  std::unique_ptr<Iterator> it_;
  absl::Status status_;
  std::string key_;
  Version version_;
};

}  // namespace

absl::StatusOr<std::optional<StoredVersion>> MvccReader::StagedRow(
    std::string_view user_key, const StagedOutput& output) const {
  std::string key = StagedKey(group_, user_key, output.token);
  auto bytes = view_->Get(key);
  if (!bytes.ok()) return bytes.status();
  if (!bytes->has_value()) return std::nullopt;
  absl::Status whole = CheckVersion(key, **bytes);
  if (!whole.ok()) return whole;
  return std::optional<StoredVersion>(std::in_place, output.at, **std::move(bytes));
}

MvccReader::Scanned MvccReader::ScanOutput(const StagedOutput& output, bool versions,
                                           const ScanOptions& options, const Row& row) const {
  uint64_t examined = 0;
  return ScanOutput(output, versions, options, row, &examined);
}

MvccReader::Scanned MvccReader::ScanOutput(const StagedOutput& output, bool versions,
                                           const ScanOptions& options, const Row& row,
                                           uint64_t* examined) const {
  StagedCursor staged(*view_, group_, output, options);
  bool wanted = true;
  auto give = [&] {
    wanted = row(staged.key(), output.at, staged.version());
    if (wanted) staged.Next();
  };
  // The rows that come before the key; null: all that are left.
  auto give_before = [&](const std::string* key) {
    while (wanted && staged.Valid()) {
      if (key != nullptr && (options.reverse ? staged.key() <= *key : staged.key() >= *key)) break;
      give();
    }
    return wanted && staged.status().ok();
  };
  std::optional<std::string> resume;
  if (versions) {
    auto scanned = ScanVersions(
        options,
        [&](const std::string& key, Timestamp timestamp, const Version& version) {
          if (!give_before(&key)) return false;
          if (staged.Valid() && staged.key() == key) {
            give();
          } else {
            wanted = row(key, timestamp, version);
          }
          return wanted && staged.status().ok();
        },
        examined);
    if (!scanned.ok()) return scanned;
    resume = *std::move(scanned);
  }
  give_before(resume ? &*resume : nullptr);
  if (!staged.status().ok()) return staged.status();
  return wanted ? resume : std::nullopt;
}

MvccReader::Scanned MvccReader::ScanPieces(const ScanOptions& options, const Row& row) const {
  std::vector<StagedOverlay::Piece> pieces = overlay_.Cut(options.range, options.at);
  if (options.reverse) std::reverse(pieces.begin(), pieces.end());
  uint64_t examined = 0;
  bool wanted = true;
  Row told = [&](const std::string& key, Timestamp timestamp, const Version& version) {
    return wanted = row(key, timestamp, version);
  };
  ScanOptions part = options;
  for (const StagedOverlay::Piece& piece : pieces) {
    part.range = piece.range;
    auto scanned = piece.output != nullptr
                       ? ScanOutput(*piece.output, piece.output->merge, part, told, &examined)
                       : ScanVersions(part, told, &examined);
    if (!scanned.ok() || scanned->has_value() || !wanted) return scanned;
  }
  return std::nullopt;
}

}  // namespace kvd::storage
