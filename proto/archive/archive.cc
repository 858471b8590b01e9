#include "proto/archive/archive.h"

#include <algorithm>

#include "absl/strings/ascii.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/timestamp.h"

namespace kvd::backup {
namespace {

constexpr size_t kTimestampDigits = 20;
constexpr size_t kDeletedAtOnce = 1000;

}  // namespace

std::string TimestampName(uint64_t timestamp) {
  return absl::StrCat(absl::Dec(timestamp, absl::kZeroPad20));
}

uint64_t TimestampIn(std::string_view name, std::string_view suffix) {
  uint64_t timestamp = 0;
  bool valid = absl::SimpleAtoi(ToAbsl(name.substr(0, kTimestampDigits)), &timestamp) &&
               name == TimestampName(timestamp).append(suffix);
  return valid ? timestamp : 0;
}

std::string HoldName(uint64_t chain, uint64_t now) {
  return HoldFolder(chain) +
         TimestampName(now + TimestampFromMillis(5 * kHoldRenewalMillis).value());
}

absl::StatusOr<bool> IsHeld(ObjectStore* objects, uint64_t chain, uint64_t now) {
  auto holds = objects->List(HoldFolder(chain), TimestampName(now));
  if (!holds.ok()) return holds.status();
  return std::ranges::any_of(*holds, [](const auto& name) { return TimestampIn(name, "") != 0; });
}

bool IsArchiveName(std::string_view name) {
  auto allowed = [](char c) { return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '/'; };
  if (!std::all_of(name.begin(), name.end(), allowed) || name.find("..") != name.npos) return false;
  size_t slash = name.find('/');
  if (slash == name.npos) return name == kMarkerName || name.starts_with(kProbePrefix);
  std::string_view top = name.substr(0, slash + 1);
  return TimestampIn(top, kChainSuffix) != 0 || TimestampIn(top, ".backup/") != 0 ||
         TimestampIn(top, ".partial/") != 0;
}

absl::StatusOr<std::string> ReadObject(ObjectStore* objects, const std::string& name) {
  for (std::string bytes;;) {
    absl::StatusOr<std::string> more = objects->Get(name, bytes.size(), kReadBytesMax);
    if (!more.ok()) return more;
    bytes += *more;
    if (more->size() < kReadBytesMax) return bytes;
  }
}

absl::Status RemoveFolder(ObjectStore* objects, const std::string& folder) {
  auto entries = objects->List(folder, "");
  if (!entries.ok()) return entries.status();
  std::vector<std::string> names;
  for (auto entry = entries->rbegin(); entry != entries->rend(); ++entry) {
    absl::Status status;
    if (entry->ends_with('/')) {
      status = RemoveFolder(objects, folder + *entry);
    } else {
      names.push_back(folder + *entry);
      if (names.size() == kDeletedAtOnce) status = objects->Delete(std::exchange(names, {}));
    }
    if (!status.ok()) return status;
  }
  absl::Status status = names.empty() ? absl::OkStatus() : objects->Delete(names);
  // Only file systems, and S3 servers on top of them, have folders. An empty one does no harm.
  if (status.ok()) objects->Delete({folder}).IgnoreError();
  return status;
}

}  // namespace kvd::backup
