// Prefixes and page tokens become a plain range here, so they work with stores of every version.
#include "kvd/client.h"
#include "proto/types/page_token.h"

namespace kvd {

ScanOptions ScanOptions::WithPrefix(std::string_view prefix) const {
  ScanOptions narrowed = *this;
  KeyRange range{start, end};
  // An inverted range remains, so that the scan reports it.
  if (range.Empty()) return narrowed;
  range = range.Intersection({std::string(prefix), PrefixEnd(std::string(prefix))});
  narrowed.start = range.start;
  narrowed.end = range.Empty() ? range.start : range.end;
  return narrowed;
}

absl::StatusOr<RowPage> Client::ScanPage(const ScanOptions& options, std::string_view page_token) {
  if (options.limit == 0)
    return absl::InvalidArgumentError("limit is 0, but a page needs a limit of at least 1");
  if (options.count_only) return absl::InvalidArgumentError("a page cannot be count_only");
  auto range = NarrowScanRange({options.start, options.end}, "", page_token, options.reverse);
  if (!range.ok()) return range.status();
  ScanOptions rest = options;
  rest.start = range->start;
  rest.end = range->end;
  RowPage page;
  std::unique_ptr<Scanner> scanner = Scan(rest);
  while (scanner->Next()) page.rows.emplace_back(scanner->key(), scanner->value());
  if (!scanner->status().ok()) return scanner->status();
  page.timestamp = scanner->timestamp();
  if (page.rows.size() == options.limit)
    page.next_page_token = PageTokenAfter(page.rows.back().first, options.reverse);
  return page;
}

}  // namespace kvd
