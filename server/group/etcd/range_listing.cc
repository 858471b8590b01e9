#include "server/group/etcd/range_listing.h"

#include <algorithm>
#include <set>
#include <utility>

#include "proto/foundation/base/budget.h"
#include "proto/foundation/runtime/attempt.h"
#include "server/group/etcd/errors.h"
#include "server/group/etcd/transaction.h"

namespace kvd::etcd {
namespace {

using Listing = internal::v1::EtcdCommand::Listing;

// A version costs one unit, and another for each kListingUnitBytes of its size.
constexpr uint64_t kListingUnitBytes = 256;
uint64_t ListingPageUnits() { return Budget<uint64_t>(16 << 10, 8); }

bool IsListingOf(const Listing& listing, const KeyRange& range, int64_t revision) {
  return listing.start() == range.start && listing.end() == range.end &&
         listing.revision() == std::max<int64_t>(revision, 0);
}

}  // namespace

absl::StatusOr<RangePage> ScanRangePage(const KeyspaceReader& reader, const KeyRange& range,
                                        Timestamp at, RowVisitor visit) {
  uint64_t live_units = 0;
  auto count = [&](const Row& row) {
    live_units += 1 + (row.key.size() + row.value.size()) / kListingUnitBytes;
    return visit(row);
  };
  auto resume = reader.Scan(range, at, count, ListingPageUnits(), kListingUnitBytes);
  if (!resume.ok()) return resume.status();
  return RangePage{*resume, resume->has_value() && 4 * live_units < ListingPageUnits()};
}

RangeLister::RangeLister(const internal::v1::EtcdCommand& command, size_t bytes_max)
    : prefix_(EtcdPrefixOf(command.keyspace())), bytes_left_(bytes_max) {
  AddRanges(command.operation());
}

void RangeLister::AddRanges(const etcdserverpb::RequestOp& operation) {
  const auto& read = operation.request_range();
  AddRange(read.key(), read.range_end(), read.revision());
  AddRange(operation.request_delete_range().key(), operation.request_delete_range().range_end(), 0);
  const etcdserverpb::TxnRequest& txn = operation.request_txn();
  for (const auto& compare : txn.compare()) AddRange(compare.key(), compare.range_end(), 0);
  for (const auto& nested : txn.success()) AddRanges(nested);
  for (const auto& nested : txn.failure()) AddRanges(nested);
}

void RangeLister::AddRange(const std::string& key, const std::string& range_end, int64_t revision) {
  if (range_end.empty()) return;
  KeyRange range = StoredRange(prefix_, key, range_end);
  auto same = [&](const Listing& listing) { return IsListingOf(listing, range, revision); };
  if (range.Empty() || std::any_of(listed_.listings().begin(), listed_.listings().end(), same))
    return;
  Listing* listing = listed_.add_listings();
  listing->set_start(std::move(range.start));
  listing->set_end(std::move(range.end));
  listing->set_revision(std::max<int64_t>(revision, 0));
}

void RangeLister::NextRange() {
  ++next_;
  resume_.clear();
  live_keys_ = 0;
  live_bytes_ = 0;
}

absl::Status RangeLister::ReadPage(const KeyspaceReader& reader) {
  Listing& listing = *listed_.mutable_listings(next_);
  absl::StatusOr<Timestamp> at = Timestamp(listing.at());
  if (resume_.empty()) at = reader.TimestampOf(listing.revision());
  if (Attempt::HasMissed()) return absl::OkStatus();
  if (!at.ok() && !IsRefusal(at.status())) return at.status();
  if (!at.ok() || *at > reader.now()) {
    NextRange();
    return absl::OkStatus();
  }
  Listing::Span span;
  span.set_start(resume_.empty() ? listing.start() : resume_);
  size_t bytes = 0;
  auto page = ScanRangePage(reader, {span.start(), listing.end()}, *at, [&](const Row& row) {
    span.add_keys(std::string(row.key));
    bytes += row.value.size();
    return true;
  });
  if (Attempt::HasMissed()) return absl::OkStatus();
  if (!page.ok()) return page.status();
  listing.set_at(at->value());
  live_keys_ += static_cast<size_t>(span.keys_size());
  live_bytes_ += bytes;
  resume_ = page->resume.value_or("");
  span.set_end(resume_);
  if (page->mostly_dead && span.ByteSizeLong() <= bytes_left_) {
    bytes_left_ -= span.ByteSizeLong();
    *listing.add_spans() = std::move(span);
  }
  // Beyond these limits the request is refused.
  if (resume_.empty() || live_keys_ > kVisitedKeysMax || live_bytes_ > kVisitedBytesMax)
    NextRange();
  return absl::OkStatus();
}

std::string RangeLister::Serialize() const {
  internal::v1::EtcdCommand useful;
  for (const Listing& listing : listed_.listings()) {
    if (!listing.spans().empty()) *useful.add_listings() = listing;
  }
  return useful.SerializeAsString();
}

absl::Status ScanListed(const internal::v1::EtcdCommand& command, const KeyspaceReader& reader,
                        ChangeSource changes, const RangeAt& wanted, RowVisitor visit) {
  auto listing =
      std::find_if(command.listings().begin(), command.listings().end(),
                   [&](const Listing& l) { return IsListingOf(l, wanted.range, wanted.revision); });
  if (listing == command.listings().end() || wanted.at < Timestamp(listing->at()))
    return reader.Scan(wanted.range, wanted.at, visit).status();
  std::set<std::string> keys;
  absl::Status status;
  if (wanted.at > Timestamp(listing->at())) {
    status = changes(wanted.range, Timestamp(listing->at()), [&keys](const std::string& key) {
      keys.insert(key);
      return true;
    });
  }
  bool more = true;
  auto row = [&](const Row& found) { return more = visit(found); };
  auto scan = [&](const KeyRange& range) {
    if (more && status.ok() && !range.Empty()) status = reader.Scan(range, wanted.at, row).status();
  };
  std::string from = wanted.range.start;
  for (const Listing::Span& span : listing->spans()) {
    scan({from, span.start()});
    keys.insert(span.keys().begin(), span.keys().end());
    for (auto key = keys.lower_bound(span.start()); key != keys.end() && *key < span.end(); ++key)
      scan({*key, *key + '\0'});
    from = span.end();
  }
  scan({from, wanted.range.end});
  return status;
}

}  // namespace kvd::etcd
