#include "server/request/protocol/change_page.h"

#include <re2/re2.h>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/types/error.h"
#include "proto/types/own_keys.h"
#include "server/request/protocol/translate.h"

namespace kvd::watch {
namespace {

constexpr size_t kPatternBytesMax = 1 << 10;
constexpr uint64_t kProgressMillisMin = 100;
constexpr uint64_t kProgressMillisMax = 60'000;

re2::RE2::Options Quiet() {
  re2::RE2::Options options(re2::RE2::Quiet);
  options.set_max_mem(1 << 20);
  return options;
}

}  // namespace

absl::Status CheckWatch(const v1::WatchRequest& request) {
  absl::Status range = service::CheckRange(request.range());
  if (!range.ok()) return range;
  if (IsOwnKey(request.range().start()))
    return absl::InvalidArgumentError("range.start: the key is reserved for internal use");
  if (!request.resume().empty() && !DecodeChangePoint(request.resume()))
    return absl::InvalidArgumentError("resume: not a valid value from a Watch response");
  if (!request.resume().empty() && request.after() != 0)
    return absl::InvalidArgumentError("after has no effect with resume: omit one of them");
  if (!v1::WatchRequest::Kind_IsValid(request.only()))
    return LimitError("only", v1::WatchRequest::DELETES, static_cast<uint64_t>(request.only()), "");
  if (request.value_matches().size() > kPatternBytesMax)
    return LimitError("value_matches", kPatternBytesMax, request.value_matches().size(), "bytes");
  if (!request.value_matches().empty()) {
    re2::RE2 pattern(request.value_matches(), Quiet());
    if (!pattern.ok())
      return absl::InvalidArgumentError(absl::StrCat("value_matches: ", pattern.error()));
  }
  uint64_t bytes = request.page_bytes();
  if (bytes != 0 && (bytes < kScanPageBytesMin || bytes > kScanPageBytesMax)) {
    return LimitError("page_bytes",
                      bytes < kScanPageBytesMin ? kScanPageBytesMin : kScanPageBytesMax, bytes,
                      "bytes");
  }
  uint64_t progress = request.progress_ms();
  if (progress != 0 && (progress < kProgressMillisMin || progress > kProgressMillisMax)) {
    return LimitError("progress_ms",
                      progress < kProgressMillisMin ? kProgressMillisMin : kProgressMillisMax,
                      progress, "ms");
  }
  return absl::OkStatus();
}

ChangeFilter::ChangeFilter(const v1::WatchRequest& request) : only_(request.only()) {
  if (!request.value_matches().empty())
    value_ = std::make_unique<re2::RE2>(request.value_matches(), Quiet());
}

ChangeFilter::~ChangeFilter() = default;

bool ChangeFilter::Wants(const storage::Version& version) const {
  if (version.kind == storage::VersionKind::kOutcome) return false;
  if (version.kind == storage::VersionKind::kTombstone) return only_ != v1::WatchRequest::PUTS;
  if (only_ == v1::WatchRequest::DELETES) return false;
  return value_ == nullptr ||
         re2::RE2::PartialMatch({version.value.data(), version.value.size()}, *value_);
}

bool PageBound::HasRoomFor(const v1::WatchEvent& event) {
  size_t bytes = BytesOf(event);
  uint64_t at = event.version().version();
  bool fits =
      bytes_ == 0 || (bytes_ + bytes <= kMessageBytesUsual && (at == at_ || bytes_ < bytes_max_));
  bytes_ += bytes;
  at_ = at;
  return fits;
}

void LeaveCutTimestamp(Events* page, ChangePoint* end) {
  auto cut = [&](const v1::WatchEvent& event) {
    return event.version().version() == end->at.value();
  };
  if (end->key.empty() || page->empty() || cut(page->Get(0))) return;
  while (cut(page->Get(page->size() - 1))) page->RemoveLast();
  end->key.clear();
}

}  // namespace kvd::watch
