#include "server/daemon/job_host/local_input.h"

#include <utility>

#include "proto/types/own_keys.h"
#include "server/daemon/job_host/ask.h"
#include "server/group/apply/version_lifetime.h"

namespace kvd::jobs {
namespace {

constexpr size_t kInputPageBytes = 2 << 20;
// Bounds the time for a page in a range of deleted keys.
constexpr uint64_t kInputPageVersionsMax = 250'000;

}  // namespace

// A replica's versions up to its clock are final, regardless of leader changes and shard moves.
std::optional<LocalInput::Snapshot> LocalInput::Freeze(const KeyRange& range, Timestamp at) {
  for (const auto& [id, local] : node_->groups().all()) {
    if (local.machine != nullptr) continue;
    const shard::DataGroup& group = *local.group;
    const shard::GroupMeta& meta = group.meta();
    KeyRange served = meta.shards.ServedStart(range);
    if (served.Empty()) continue;
    if (meta.clock < at || at < meta.floor || group.MustWait(served, at)) return std::nullopt;
    std::shared_ptr<storage::View> view = group.Freeze();
    if (view == nullptr) return std::nullopt;
    return Snapshot{served, at, std::move(view), id, meta.outputs.overlay(), group.state_version()};
  }
  return std::nullopt;
}

absl::StatusOr<std::optional<LocalInput::Snapshot>> LocalInput::Open(
    const KeyRange& range, Timestamp at, const std::atomic<bool>& cancelled) {
  return AskLoop<std::optional<Snapshot>>(
      loop_, cancelled, [this, range, at](const Answer<std::optional<Snapshot>>& answer) {
        answer(Freeze(range, at));
      });
}

bool LocalInput::HasState(GroupId group, uint64_t state_version) {
  const node::LocalGroup* known = node_->groups().Find(group);
  return known != nullptr && known->group->state_version() == state_version;
}

// Returns UNAVAILABLE: the replica is rebuilt, and other replicas serve the reads meanwhile.
absl::Status LocalInput::ReportCorruption(const Snapshot& snapshot, const absl::Status& corruption,
                                          const std::atomic<bool>& cancelled) {
  auto report = [this, id = snapshot.group, version = snapshot.state_version,
                 corruption](const Answer<Nothing>& answer) {
    // If the state was replaced, earlier rows may have been missing too.
    if (!HasState(id, version)) return answer(absl::AbortedError(corruption.message()));
    answer(node_->groups().Find(id)->group->Unreadable(corruption));
  };
  return AskLoop<Nothing>(loop_, cancelled, std::move(report)).status();
}

absl::StatusOr<std::string> LocalInput::Scan(const Snapshot& snapshot, uint64_t versions_max,
                                             const std::atomic<bool>& cancelled,
                                             InputVisitor visit) {
  storage::MvccReader reader(snapshot.view.get(), snapshot.group, snapshot.overlay);
  storage::ScanOptions options;
  options.range = snapshot.range;
  options.at = snapshot.at;
  options.fill_cache = false;
  options.bulk = true;
  options.examined_max = versions_max;
  std::optional<std::string> rejected;
  auto row = [&](const std::string& key, Timestamp, const storage::Version& version) {
    if (visit(key, version.value, shard::IsTemporary(version)))
      return !cancelled.load(std::memory_order_relaxed);
    rejected = key;
    return false;
  };
  auto scanned = reader.Scan(options, row);
  if (cancelled.load(std::memory_order_relaxed)) return absl::CancelledError("cancelled");
  if (absl::IsDataLoss(scanned.status()))
    return ReportCorruption(snapshot, scanned.status(), cancelled);
  if (!scanned.ok()) return scanned.status();
  // Captures by value, because a cancelled caller does not wait.
  auto same = AskLoop<bool>(loop_, cancelled,
                            [this, group = snapshot.group, version = snapshot.state_version](
                                const Answer<bool>& answer) { answer(HasState(group, version)); });
  if (!same.ok()) return same.status();
  if (!*same) return absl::AbortedError("the replica's state was replaced while it was read");
  return rejected.value_or(scanned->value_or(snapshot.range.end));
}

absl::StatusOr<InputPage> LocalInput::ReadPage(const internal::v1::JobInputRequest& request,
                                               const std::atomic<bool>& cancelled) {
  const KeyRange range{request.range().start(), ClientsEnd(request.range().end())};
  auto snapshot = Open(range, Timestamp(request.at()), cancelled);
  if (!snapshot.ok()) return snapshot.status();
  if (!snapshot->has_value()) return InputPage();
  InputPageWriter writer(kInputPageBytes);
  auto end = Scan(**snapshot, kInputPageVersionsMax, cancelled,
                  [&writer](std::string_view key, std::string_view value, bool temporary) {
                    return writer.Add(key, value, temporary);
                  });
  if (!end.ok()) return end.status();
  const bool more = *end < (*snapshot)->range.end;
  return std::move(writer).Finish(*std::move(end), more);
}

}  // namespace kvd::jobs
