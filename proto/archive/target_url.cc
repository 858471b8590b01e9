#include "proto/archive/target_url.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/error.h"

namespace kvd::backup {
namespace {

// S3 allows 1,024 bytes for the prefix and an object's name together.
constexpr size_t kTargetBytesMax = 512;

}  // namespace

bool IsTargetUrl(std::string_view text) {
  // A mistyped URL must not become a directory with an unencrypted backup.
  for (std::string_view typo : {"s3:", "s3//", "file//"}) {
    if (absl::StartsWithIgnoreCase(ToAbsl(text), ToAbsl(typo))) return true;
  }
  size_t colon = text.find(':');
  if (colon == 0 || colon == text.npos || !text.substr(colon).starts_with(":/")) return false;
  return std::all_of(text.begin(), text.begin() + colon, absl::ascii_isalnum);
}

absl::StatusOr<std::string> NormalizeTarget(std::string_view url) {
  if (url.size() > kTargetBytesMax)
    return LimitError("target", kTargetBytesMax, url.size(), "bytes");
  size_t slashes = url.find("://");
  std::string scheme = absl::AsciiStrToLower(ToAbsl(url.substr(0, slashes)));
  std::string_view rest = slashes == url.npos ? "" : url.substr(slashes + 3);
  // Also of a mistyped URL, which the next message would show.
  if (url.find('?') != url.npos || (scheme != "file" && url.find('@') != url.npos)) {
    return absl::InvalidArgumentError(
        "a target has no credentials and no parameters: they belong in the stores' environment and "
        "in their --backup-target");
  }
  auto invalid = [url](const char* why) {
    return absl::InvalidArgumentError(
        absl::StrCat("target ", Printable(url, kTargetBytesMax), " ", why));
  };
  bool named = scheme == "s3" ? !rest.starts_with('/') : scheme == "file" && rest.starts_with('/');
  if (!named || rest.find_first_not_of('/') == rest.npos)
    return invalid("must have the form s3://BUCKET/PREFIX or file:///PATH");
  if (!IsUtf8(rest) || std::any_of(rest.begin(), rest.end(), absl::ascii_iscntrl))
    return invalid("must be UTF-8 without control characters");
  std::string normal = scheme == "s3" ? "s3:/" : "file://";
  for (absl::string_view segment : absl::StrSplit(ToAbsl(rest), '/', absl::SkipEmpty())) {
    if (segment == "." || segment == "..") return invalid("must not contain the folders . and ..");
    absl::StrAppend(&normal, "/", segment);
  }
  return normal;
}

}  // namespace kvd::backup
