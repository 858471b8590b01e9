#include "server/request/protocol/client_ranges.h"

#include "proto/foundation/base/limits.h"
#include "proto/types/error.h"
#include "proto/types/page_token.h"
#include "proto/types/timestamp.h"

namespace kvd::service {
namespace {

absl::Status NormalizeScan(v1::ScanRequest* scan) {
  if (scan->prefix().empty() && scan->page_token().empty() && !HasEqualBounds(scan->range()))
    return absl::OkStatus();
  if (scan->prefix().size() > kKeyBytesMax)
    return LimitError("prefix", kKeyBytesMax, scan->prefix().size(), "bytes");
  absl::StatusOr<KeyRange> range =
      NarrowScanRange({scan->range().start(), scan->range().end()}, scan->prefix(),
                      scan->page_token(), scan->reverse());
  if (!range.ok()) return range.status();
  // A probe has no rows, but checks the read options and has a valid timestamp.
  if (range->Empty()) {
    range->start = range->start.substr(0, kKeyBytesMax);
    range->end = range->start + '\0';
    scan->set_probe(true);
  }
  scan->clear_prefix();
  scan->clear_page_token();
  scan->mutable_range()->set_start(std::move(range->start));
  scan->mutable_range()->set_end(std::move(range->end));
  return absl::OkStatus();
}

void NormalizeCondition(v1::Condition* condition) {
  if (condition->key().empty() || condition->unchanged().end() != condition->key()) return;
  condition->mutable_unchanged()->mutable_end()->push_back('\0');
  condition->mutable_unchanged()->set_since(kTimestampMax.value() - 1);
}

}  // namespace

absl::Status NormalizeRanges(RequestItem* item) {
  if (item->has_scan()) return NormalizeScan(item->mutable_scan());
  WithOperation(*item, [item](auto operation) {
    if constexpr (requires { operation.RequestOf(*item).conditions(); }) {
      for (v1::Condition& condition : *operation.MutableRequestOf(item)->mutable_conditions())
        NormalizeCondition(&condition);
    }
  });
  return absl::OkStatus();
}

}  // namespace kvd::service
