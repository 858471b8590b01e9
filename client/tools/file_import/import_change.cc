#include "client/tools/file_import/import_change.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/base/limits.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::files {
namespace {

constexpr std::string_view kSystemKeyPrefix = ".kvd/";

// The lowest valid key above `key`.
std::string KeyAfter(const std::string& key) {
  return key.size() < kKeyBytesMax ? key + '\0' : PrefixEnd(key);
}

}  // namespace

bool OverlapsReservedKeys(const KeyRange& range) {
  return range.Overlaps(EtcdRegion()) || range.Overlaps(PrefixRange(std::string(kSystemKeyPrefix)));
}

absl::StatusOr<std::unique_ptr<ImportChange>> ImportChange::Open(Client* client, Bulk* bulk,
                                                                 BulkOptions options) {
  auto change = std::make_unique<ImportChange>(client);
  options.duplicates = BulkDuplicates::kLastWins;
  options.before_commit = [edits = &change->edits_] { return edits->Verify(); };
  change->options_ = std::move(options);
  auto writer = bulk->NewWriter(change->options_);
  if (!writer.ok()) return writer.status();
  change->writer_ = *std::move(writer);
  return change;
}

absl::Status ImportChange::Put(std::string_view key, std::string_view value,
                               uint64_t expires_at_ms) {
  return Add({.key = key, .value = value, .expires_at_ms = expires_at_ms});
}

absl::Status ImportChange::Add(const BulkRow& row) {
  if (absl::Status added = writer_->Add(row); !added.ok()) return added;
  ++rows_;
  std::string_view key = row.key;
  bytes_ += key.size() + row.value.size();
  Region region = kAfterSystem;
  if (static_cast<unsigned char>(key.front()) <= '.') {
    if (key.starts_with(kDescriptorPrefix)) {
      region = kDescriptors;
    } else if (IsInEtcdRegion(key) || key.starts_with(kSystemKeyPrefix)) {
      has_reserved_keys_ = true;
    } else if (key < kSystemKeyPrefix) {
      region = key < kEtcdPrefix ? kBeforeEtcd : kBeforeSystem;
    }
  }
  Span& span = spans_[region];
  if (key > span.last) {
    span.last.clear();
    span.last.append(key);
    if (span.first.empty()) span.first = key;
  } else if (key < span.first) {
    span.first = key;
  }
  return absl::OkStatus();
}

absl::Status ImportChange::Reopen(Bulk* bulk) {
  auto writer = bulk->NewWriter(options_);
  if (!writer.ok()) return writer.status();
  std::unique_ptr<BulkWriter> failed = std::exchange(writer_, *std::move(writer));
  dropped_rows_ += std::exchange(rows_, 0);
  bytes_ = 0;
  spans_ = {};
  return failed->ForEachRow([this](const BulkRow& row) {
    --dropped_rows_;
    return row.key.starts_with(kDescriptorPrefix) ? absl::OkStatus() : Add(row);
  });
}

absl::Status ImportChange::Seal() {
  if (absl::Status resolved = edits_.ResolveTypes(); !resolved.ok()) return resolved;
  for (const auto& [prefix, edit] : edits_.descriptors()) {
    if (edit.before == edit.after) continue;
    DescriptorRows before = EncodeTable(prefix, edit.before);
    for (const auto& [key, value] : EncodeTable(prefix, edit.after)) {
      // A change of the types alone must not overwrite the marks of other operations.
      if (!IsTypesKey(key) && value == before[key]) continue;
      absl::Status added = Add({key, value.value_or(""), /*deletes=*/!value});
      if (!added.ok()) return added;
    }
  }
  if (empty() || has_reserved_keys_) return absl::OkStatus();
  std::vector<BulkRange> ranges;
  for (const KeyRange& range : edits_.replaced()) ranges.push_back({range.start, range.end, true});
  for (const Span& span : spans_) {
    if (span.first.empty()) continue;
    for (const KeyRange& range : edits_.Kept({span.first, KeyAfter(span.last)}))
      ranges.push_back({range.start, range.end, false});
  }
  return writer_->SetRanges(std::move(ranges));
}

KeyRange ImportChange::Extent() const {
  std::vector<KeyRange> ranges = edits_.replaced();
  for (Region region : {kBeforeEtcd, kBeforeSystem, kAfterSystem, kDescriptors}) {
    const Span& span = spans_[region];
    if (!span.first.empty() && (region != kDescriptors || ranges.empty()))
      ranges.push_back({span.first, KeyAfter(span.last)});
  }
  KeyRange all = ranges.empty() ? KeyRange() : ranges.front();
  for (const KeyRange& range : ranges) {
    all.start = std::min(all.start, range.start);
    all.end = all.end.empty() || range.end.empty() ? "" : std::max(all.end, range.end);
  }
  return all;
}

}  // namespace kvd::files
