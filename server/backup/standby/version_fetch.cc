#include "server/backup/standby/version_fetch.h"

#include <algorithm>
#include <map>

namespace kvd::backup {

VersionFetch::VersionFetch(Loop* loop, node::GroupCaller* caller, const client::Routing& routing,
                           const internal::v1::VersionRequest& request) {
  constexpr uint64_t kScanBytesMax = 4 << 20;
  if (routing.Find("") == nullptr) return;
  auto by_group = node::SplitByGroup(request.spans(), routing.shards());
  for (auto& [group, spans] : by_group) {
    TaskRequest task;
    *task.mutable_scan() = request;
    *task.mutable_scan()->mutable_spans() = spans;
    task.mutable_scan()->set_bytes_max(
        std::min(kScanBytesMax, request.bytes_max() / std::min<size_t>(by_group.size(), 16) + 1));
    Part* part = &parts_.emplace_back(Part{std::move(spans), nullptr, std::nullopt});
    part->call = node::CallBackupTask(loop, caller, group, std::move(task),
                                      [part](const auto& outcome) { part->outcome = outcome; });
  }
}

absl::StatusOr<bool> VersionFetch::BeforeStep() {
  // With one more page of a single large key, the response still fits a message.
  constexpr size_t kResponseBytesMax = 8 << 20;
  if (parts_.empty()) return absl::UnavailableError("the store has no shard map yet");
  if (std::ranges::any_of(parts_, [](const Part& part) { return !part.outcome; })) return false;
  absl::Status error;
  internal::v1::VersionPage missing;
  size_t bytes = 0;
  for (Part& part : parts_) {
    node::BackupTaskOutcome& outcome = *part.outcome;
    if (absl::IsOutOfRange(outcome.status())) return outcome.status();
    error.Update(outcome.status());
    bytes += outcome.ok() ? outcome->ByteSizeLong() : 0;
    if (outcome.ok() && outcome->pages_size() == 1 &&
        (result_.pages().empty() || bytes <= kResponseBytesMax)) {
      *result_.add_pages() = std::move(*outcome->mutable_pages(0));
    } else {
      missing.mutable_remaining()->MergeFrom(part.spans);
    }
  }
  if (result_.pages().empty()) return error.ok() ? absl::InternalError("no page was read") : error;
  if (!missing.remaining().empty()) *result_.add_pages() = std::move(missing);
  done_ = true;
  return false;
}

}  // namespace kvd::backup
