#include "client/lib/bulk/sorting_writer.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"

namespace kvd::client {
namespace {

constexpr size_t kBulkRangesMax = 64;
constexpr uint64_t kSortBytesMin = 64 << 10;
constexpr uint64_t kSortBytesMax = uint64_t{4} << 30;
constexpr uint64_t kBulkExpiryMax = uint64_t{1} << 45;
// In the sorter, this bit marks an expiry as a TTL: the time of the change is not known yet.
constexpr uint64_t kRelativeExpiry = uint64_t{1} << 62;

absl::Status SortRanges(std::vector<BulkRange>* ranges) {
  if (ranges->empty() || ranges->size() > kBulkRangesMax)
    return LimitError("ranges", ranges->empty() ? 1 : kBulkRangesMax, ranges->size(), "ranges");
  std::ranges::sort(*ranges, {}, &BulkRange::start);
  const BulkRange* previous = nullptr;
  for (const BulkRange& range : *ranges) {
    bool empty = !range.end.empty() && range.end <= range.start;
    if (empty || (previous != nullptr && (previous->end.empty() || previous->end > range.start))) {
      return absl::InvalidArgumentError(
          absl::StrCat("the range from ", Printable(range.start), " to ", Printable(range.end),
                       empty ? " is empty" : " overlaps another one"));
    }
    previous = &range;
  }
  return absl::OkStatus();
}

absl::Status CheckBulkRow(const BulkRow& row) {
  if (row.key.empty() || row.key.size() > kKeyBytesMax)
    return LimitError("key", row.key.empty() ? 1 : kKeyBytesMax, row.key.size(), "bytes");
  if (row.value.size() > kValueBytesMax)
    return LimitError("value", kValueBytesMax, row.value.size(), "bytes");
  if (row.expires_at_ms > kBulkExpiryMax)
    return LimitError("expires_at_ms", kBulkExpiryMax, row.expires_at_ms, "ms");
  if (row.ttl.count() == 0 || row.ttl == std::chrono::milliseconds::max()) return absl::OkStatus();
  if (row.ttl.count() < 0)
    return absl::InvalidArgumentError(absl::StrCat("ttl is negative: ", row.ttl.count(), " ms"));
  if (row.expires_at_ms != 0)
    return absl::InvalidArgumentError("a row cannot have both ttl and expires_at_ms");
  auto ttl = static_cast<uint64_t>(row.ttl.count());
  return ttl > kTtlMillisMax ? LimitError("ttl", kTtlMillisMax, ttl, "ms") : absl::OkStatus();
}

class SortingWriter : public BulkWriter {
 public:
  SortingWriter(std::shared_ptr<BulkConnection> connection, BulkOptions options)
      : options_(std::move(options)),
        sorter_({options_.memory_bytes, options_.temporary_directory,
                 options_.duplicates == BulkDuplicates::kLastWins}),
        change_(std::move(connection), &options_) {}

  absl::Status Open() { return options_.exclusive ? change_.Begin(0, 0) : absl::OkStatus(); }

  absl::Status Add(const BulkRow& row) override {
    if (sealed_) return absl::FailedPreconditionError("the writer accepts no more rows");
    if (status_.ok()) status_ = Sort(row);
    return status_;
  }

  absl::Status SetRanges(std::vector<BulkRange> ranges) override {
    if (options_.exclusive || committed_)
      return absl::FailedPreconditionError("the ranges of an opened change cannot be set");
    status_.Update(SortRanges(&ranges));
    options_.ranges = std::move(ranges);
    return status_;
  }

  std::vector<std::string> SplitKeys(size_t parts) const override {
    return sorter_.SplitKeys(parts);
  }

  absl::Status ForEachRow(const std::function<absl::Status(const BulkRow&)>& visit) override {
    if (!Seal().ok()) return status_;
    return sorter_.ForEachRow([&](const BlockRow& row) {
      if ((row.expires_at_ms & kRelativeExpiry) == 0)
        return visit({row.key, row.value, row.deletes, {}, row.expires_at_ms});
      std::chrono::milliseconds ttl(row.expires_at_ms - kRelativeExpiry);
      return visit({row.key, row.value, row.deletes, ttl, 0});
    });
  }

  uint64_t opened() const override { return options_.exclusive ? change_.opened() : 0; }

  absl::StatusOr<BulkResult> Commit() override {
    if (std::exchange(committed_, true))
      return absl::FailedPreconditionError("Commit was already called");
    absl::StatusOr<BulkResult> result = Send();
    change_.Close();
    if (result.ok()) result->duplicates = sorter_.duplicates();
    return result;
  }

  void Cancel() override { change_.Cancel(); }

 private:
  bool IsInRanges(std::string_view key) const {
    auto after = std::partition_point(options_.ranges.begin(), options_.ranges.end(),
                                      [key](const BulkRange& range) { return range.start <= key; });
    if (after == options_.ranges.begin()) return false;
    const std::string& end = std::prev(after)->end;
    return end.empty() || key < end;
  }

  absl::Status Sort(const BulkRow& row) {
    if (absl::Status cancelled = change_.CheckCancelled(); !cancelled.ok()) return cancelled;
    if (absl::Status valid = CheckBulkRow(row); !valid.ok()) return valid;
    if (!options_.ranges.empty() && !IsInRanges(row.key)) {
      return absl::InvalidArgumentError(
          absl::StrCat("the key ", Printable(row.key), " is outside the ranges of the change"));
    }
    ++rows_;
    bytes_ += row.key.size() + row.value.size();
    if (row.deletes) return sorter_.Add({row.key, {}, true, 0});
    if (row.ttl.count() == 0 || row.ttl == std::chrono::milliseconds::max())
      return sorter_.Add({row.key, row.value, false, row.expires_at_ms});
    has_ttl_ = true;
    return sorter_.Add(
        {row.key, row.value, false, kRelativeExpiry + static_cast<uint64_t>(row.ttl.count())});
  }

  absl::Status Seal() {
    if (!std::exchange(sealed_, true) && status_.ok()) status_ = sorter_.Finish();
    return status_;
  }

  // An estimate: SST files are compressed less than blocks, and add a checksum to each row.
  uint64_t StoredBytes() const {
    return std::min(bytes_, 2 * sorter_.compressed_bytes()) + 8 * rows_;
  }

  absl::StatusOr<BulkResult> Send() {
    absl::Status status = Seal();
    if (status.ok()) status = SortRanges(&options_.ranges);
    if (status.ok() && !options_.exclusive) status = change_.Begin(rows_, StoredBytes());
    if (!status.ok()) return status;
    return change_.Commit(std::bind_front(&SortingWriter::VisitBlocks, this), rows_);
  }

  absl::Status VisitBlocks(uint64_t opened, const RowSorter::BlockVisitor& visit) {
    if (!has_ttl_) return sorter_.ForEachBlock(visit);
    if (opened == 0) return absl::InternalError("the cluster reports no time for the change");
    uint64_t now_ms = MillisOf(Timestamp(opened));
    auto rows = [&](const RowVisitor& add) {
      return sorter_.ForEachRow([&](BlockRow row) {
        if ((row.expires_at_ms & kRelativeExpiry) != 0)
          row.expires_at_ms = row.expires_at_ms - kRelativeExpiry + now_ms;
        return add(row);
      });
    };
    return EncodeBlocks(rows, visit);
  }

  BulkOptions options_;  // its ranges are sorted
  RowSorter sorter_;
  BulkChange change_;
  absl::Status status_;  // the first error of the input
  uint64_t rows_ = 0;
  uint64_t bytes_ = 0;
  bool has_ttl_ = false;
  bool sealed_ = false;
  bool committed_ = false;  // Commit was called
};

}  // namespace

absl::StatusOr<std::unique_ptr<BulkWriter>> OpenSortingWriter(
    std::shared_ptr<BulkConnection> connection, BulkOptions options) {
  uint64_t allowed = std::clamp<uint64_t>(options.memory_bytes, kSortBytesMin, kSortBytesMax);
  if (allowed != options.memory_bytes)
    return LimitError("memory_bytes", allowed, options.memory_bytes, "bytes");
  if (options.exclusive || !options.ranges.empty()) {
    if (absl::Status valid = SortRanges(&options.ranges); !valid.ok()) return valid;
  }
  auto writer = std::make_unique<SortingWriter>(std::move(connection), std::move(options));
  if (absl::Status opened = writer->Open(); !opened.ok()) return opened;
  return writer;
}

}  // namespace kvd::client
