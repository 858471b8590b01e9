#include "proto/types/page_token.h"

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/crc32c.h"

namespace kvd {
namespace {

absl::StatusOr<std::string> LastKeyOfPage(std::string_view token, bool reverse) {
  constexpr size_t kFrameBytes = 5;
  std::string bytes;
  if (absl::WebSafeBase64Unescape(ToAbsl(token), &bytes) && bytes.size() > kFrameBytes) {
    std::string key = bytes.substr(1, bytes.size() - kFrameBytes);
    if (token == PageTokenAfter(key, reverse)) return key;
    if (token == PageTokenAfter(key, !reverse))
      return absl::InvalidArgumentError("page_token: belongs to a scan in the other direction");
  }
  return absl::InvalidArgumentError(
      absl::StrCat("page_token: ", Printable(token), " is not a page token"));
}

}  // namespace

std::string PageTokenAfter(std::string_view last_key, bool reverse) {
  std::string bytes = absl::StrCat(reverse ? "r" : "f", ToAbsl(last_key));
  const uint32_t checksum = Crc32c(bytes);
  for (int shift : {24, 16, 8, 0}) bytes += static_cast<char>(checksum >> shift);
  return absl::WebSafeBase64Escape(bytes);
}

absl::StatusOr<KeyRange> NarrowScanRange(KeyRange range, std::string_view prefix,
                                         std::string_view page_token, bool reverse) {
  if (range.Empty() && range.start != range.end) {
    return absl::InvalidArgumentError(absl::StrCat("range: start ", Printable(range.start),
                                                   " is not less than end ", Printable(range.end)));
  }
  if (!prefix.empty()) {
    range = range.Intersection({std::string(prefix), PrefixEnd(std::string(prefix))});
    if (range.Empty()) range.start = range.end = prefix;
  }
  if (page_token.empty()) return range;
  const absl::StatusOr<std::string> last = LastKeyOfPage(page_token, reverse);
  if (!last.ok()) return last.status();
  if (!range.Contains(*last)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "page_token: continues after key ", Printable(*last), ", which is not in the range"));
  }
  return reverse ? KeyRange{range.start, *last} : KeyRange{*last + '\0', range.end};
}

}  // namespace kvd
