#include "proto/types/history_error.h"

#include <string>

#include "absl/strings/cord.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "kvd/v1/common.pb.h"
#include "proto/types/error.h"
#include "proto/types/timestamp_text.h"

namespace kvd {
namespace {

constexpr char kField[] = "timestamp";
constexpr char kCreationAdvice[] = "the cluster was created then";

}  // namespace

absl::Status HistoryDiscardedError(Timestamp asked, Timestamp oldest, absl::string_view advice) {
  v1::ErrorDetail detail;
  detail.mutable_limit_exceeded()->set_field(kField);
  detail.mutable_limit_exceeded()->set_limit(oldest.value());
  detail.mutable_limit_exceeded()->set_seen(asked.value());
  absl::Status status =
      absl::OutOfRangeError(absl::StrCat("timestamp ", asked.value(), " (", TimeText(asked),
                                         ") is older than the retained history, which begins at ",
                                         oldest.value(), " (", TimeText(oldest), "): ", advice));
  status.SetPayload(kErrorDetailUrl, absl::Cord(detail.SerializeAsString()));
  return status;
}

absl::Status BeforeCreationError(Timestamp asked, Timestamp created) {
  return HistoryDiscardedError(asked, created, kCreationAdvice);
}

std::optional<Timestamp> CreationNamedBy(const absl::Status& status) {
  if (!absl::StrContains(status.message(), kCreationAdvice)) return std::nullopt;
  return OldestRetained(status);
}

std::optional<Timestamp> OldestRetained(const absl::Status& status) {
  auto payload = status.GetPayload(kErrorDetailUrl);
  v1::ErrorDetail detail;
  if (!absl::IsOutOfRange(status) || !payload || !detail.ParseFromString(std::string(*payload)) ||
      detail.limit_exceeded().field() != kField)
    return std::nullopt;
  return Timestamp(detail.limit_exceeded().limit());
}

}  // namespace kvd
