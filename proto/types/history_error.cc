#include "proto/types/history_error.h"

#include "absl/strings/str_cat.h"
#include "proto/types/error.h"
#include "proto/types/timestamp_text.h"

namespace kvd {

absl::Status HistoryDiscardedError(Timestamp asked, Timestamp oldest, absl::string_view advice) {
  return HistoryLimitError(absl::StrCat("timestamp ", asked.value(), " (", TimeText(asked),
                                        ") is older than the retained history, which begins at ",
                                        oldest.value(), " (", TimeText(oldest), "): ", advice),
                           "timestamp", oldest, asked);
}

absl::Status BeforeCreationError(Timestamp asked, Timestamp created) {
  return WithReason(HistoryDiscardedError(asked, created, "the cluster was created then"),
                    ErrorReason::kBeforeCreation);
}

std::optional<Timestamp> CreationNamedBy(const absl::Status& status) {
  return ReasonOf(status) == ErrorReason::kBeforeCreation ? OldestRetained(status) : std::nullopt;
}

std::optional<Timestamp> OldestRetained(const absl::Status& status) {
  const Timestamp oldest = InfoOf(status).safe_point;
  return absl::IsOutOfRange(status) && oldest ? std::optional(oldest) : std::nullopt;
}

}  // namespace kvd
