#include "server/request/watch/history_guard.h"

namespace kvd::watch {

HistoryGuard::HistoryGuard(const v1::WatchRequest& request)
    : range_{request.range().start(), request.range().end()},
      name_(DecodeHistoryName(request.resume())),
      requested_(request.after()) {
  if (std::optional<ChangePoint> point = DecodeChangePoint(request.resume()))
    requested_ = point->key.empty() ? point->resolved() : point->at;
  resolved_ = requested_;
  if (!name_.mark) start_ = requested_;
}

absl::Status HistoryGuard::Check(const service::HistoryView& history) {
  HistoryName current = history.name();
  if (!current.mark || current == name_) return absl::OkStatus();
  absl::Status covered;
  if (name_.mark) {
    covered = history.CheckPosition(range_, name_, resolved_, start_);
  } else if (requested_) {
    covered = history.CheckTimestamp(range_, requested_);
  }
  // The marks of a former primary are unrelated to this cluster's.
  if (covered.ok() && (current.mark > name_.mark || current.nonce != name_.nonce)) name_ = current;
  return covered;
}

absl::Status HistoryGuard::Advance(const service::HistoryView& history, const ChangePoint& end) {
  resolved_ = end.key.empty() ? end.resolved() : end.at;
  if (!requested_ && !start_) start_ = resolved_;
  return Check(history);
}

}  // namespace kvd::watch
