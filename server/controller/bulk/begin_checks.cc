#include "server/controller/bulk/begin_checks.h"

#include <algorithm>
#include <map>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/error.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/own_keys.h"
#include "proto/types/table_descriptor.h"
#include "server/cluster/bulk/bulk_record.h"
#include "server/cluster/jobs/output_targets.h"

namespace kvd::node {
namespace {

constexpr size_t kChangeRangesMax = 64;
constexpr size_t kChangeKindBytesMax = 32;
constexpr size_t kChangeDescriptionBytesMax = 256;
constexpr uint64_t kChangeTimeoutMillisMin = 1'000;
constexpr uint64_t kChangeTimeoutMillisDefault = 30'000;
constexpr uint64_t kChangeTimeoutMillisMax = 3'600'000;

absl::Status CheckWithin(std::string_view field, uint64_t value, uint64_t min, uint64_t max,
                         std::string_view unit) {
  uint64_t nearest = std::clamp(value, min, max);
  return nearest == value ? absl::OkStatus() : LimitError(field, nearest, value, unit);
}

absl::Status ClipRange(const std::string& field, const std::string& previous_end,
                       v1::KeyRange* range) {
  if (IsOwnKey(range->start())) {
    return absl::InvalidArgumentError(absl::StrCat(field, ".start: keys that begin with ",
                                                   kOwnMarkBytes,
                                                   " bytes 0xff are reserved for internal use"));
  }
  range->set_end(std::string(ClientsEnd(range->end())));
  if (range->end() <= range->start()) {
    return absl::InvalidArgumentError(absl::StrCat(field, ": start ", Printable(range->start()),
                                                   " is not less than end ",
                                                   Printable(range->end())));
  }
  if (range->start() < previous_end) {
    return absl::InvalidArgumentError(absl::StrCat(field, ": start ", Printable(range->start()),
                                                   " is before the end of the previous range, ",
                                                   Printable(previous_end)));
  }
  return CheckWithin(field, std::max(range->start().size(), range->end().size()), 0,
                     kKeyBytesMax + 1, "bytes");
}

absl::Status WithUndoAdvice(const absl::Status& full, const shardctrler::State& cluster) {
  uint64_t window = cluster.settings()[shardctrler::Setting::kUndoWindowSeconds];
  if (window == 0) return full;
  return WithSuffix(full, " (deleted ranges keep their space for ", window,
                    " s: see the setting undo-window-s)");
}

// Assumes that the rows spread evenly over the groups. A replica holds them twice until it has
// converted the staged blocks.
absl::Status CheckDiskSpace(uint64_t bytes, const std::vector<GroupId>& groups,
                            const shardctrler::State& cluster,
                            const shardctrler::ClusterLoad& load) {
  constexpr uint64_t kBytesMax = uint64_t{1} << 62;
  std::map<StoreId, uint64_t> needed;
  for (GroupId id : groups) {
    const shardctrler::Group* group = cluster.FindGroup(id);
    if (group == nullptr) continue;
    for (const shardctrler::Replica& replica : group->replicas)
      needed[replica.store] += 2 * std::min(bytes, kBytesMax) / groups.size();
  }
  for (const auto& [store, need] : needed) {
    const shardctrler::StoreReport* report = load.Find(store);
    if (report != nullptr && report->disk_size != 0 && report->disk_free < need)
      return WithUndoAdvice(DiskFullError(store, report->disk_free, need), cluster);
  }
  return absl::OkStatus();
}

// An undo of nothing but the output would be reverted at once.
bool MayRevertView(const v1::BeginChangeRequest& request, const std::string& output_prefix) {
  auto has_other_rows = [&output_prefix](const v1::ChangeRange& range) {
    return !range.range().start().starts_with(kDescriptorPrefix) &&
           !PrefixRange(output_prefix).Contains(ToKeyRange(range.range()));
  };
  return request.kind() == "restore" ||
         (request.kind() == "undo" && std::ranges::any_of(request.ranges(), has_other_rows));
}

}  // namespace

absl::StatusOr<v1::BeginChangeRequest> NormalizeBegin(v1::BeginChangeRequest request) {
  request.DiscardUnknownFields();
  if (request.request_id() == 0) return absl::InvalidArgumentError("request_id must not be 0");
  if (request.kind().empty()) request.set_kind("bulk-write");
  if (request.timeout_ms() == 0) request.set_timeout_ms(kChangeTimeoutMillisDefault);
  absl::Status status = CheckWithin("ranges", static_cast<uint64_t>(request.ranges_size()), 1,
                                    kChangeRangesMax, "ranges");
  status.Update(CheckWithin("kind", request.kind().size(), 0, kChangeKindBytesMax, "bytes"));
  status.Update(CheckWithin("description", request.description().size(), 0,
                            kChangeDescriptionBytesMax, "bytes"));
  status.Update(CheckWithin("timeout_ms", request.timeout_ms(), kChangeTimeoutMillisMin,
                            kChangeTimeoutMillisMax, "ms"));
  if (!status.ok()) return status;
  if (request.kind().find_first_not_of("abcdefghijklmnopqrstuvwxyz-") != std::string::npos) {
    return absl::InvalidArgumentError(absl::StrCat(
        "kind ", Printable(request.kind()), " may contain only lowercase letters and hyphens"));
  }
  std::string previous_end;
  for (int i = 0; i < request.ranges_size(); ++i) {
    v1::KeyRange* range = request.mutable_ranges(i)->mutable_range();
    status = ClipRange(absl::StrCat("ranges[", i, "]"), previous_end, range);
    if (!status.ok()) return status;
    previous_end = range->end();
  }
  return request;
}

absl::Status CheckBeginFits(const v1::BeginChangeRequest& request,
                            const shardctrler::State& cluster,
                            const shardctrler::ClusterLoad& load) {
  std::vector<KeyRange> ranges;
  for (const v1::ChangeRange& range : request.ranges()) {
    ranges.push_back(ToKeyRange(range.range()));
    if (std::string prefix = cluster.KeyspacePrefixIn(ranges.back()); !prefix.empty()) {
      return absl::FailedPreconditionError(absl::StrCat(
          "ranges: a bulk change cannot include etcd's keyspace, the keys with the prefix ",
          Printable(prefix)));
    }
  }
  return CheckDiskSpace(request.expected_bytes(), GroupsServing(cluster, ranges), cluster, load);
}

absl::Status CheckAbsentRangeAllowed(const shardctrler::State& cluster) {
  if (cluster.settings()[shardctrler::Setting::kRequireDeleteRange] == 0) return absl::OkStatus();
  return absl::InvalidArgumentError(
      "range is missing, and the setting require-delete-range is 1; to delete all keys, send a "
      "range with an empty start and end");
}

absl::Status CheckNoJobReplaces(const v1::BeginChangeRequest& request, const jobs::State& jobs) {
  if (request.kind() == "delete") return absl::OkStatus();
  for (const auto& [id, entry] : jobs.jobs()) {
    const jobs::JobSpec& spec = *entry.spec;
    if (IsOver(entry.job.state) || spec.output.kind != jobs::OutputKind::kReplace) continue;
    // Any other job fails instead of replacing keys that a client has written.
    bool replaces_all = spec.output.replace_all || !spec.version_2;
    if (spec.standing ? MayRevertView(request, spec.output.prefix) : !replaces_all) continue;
    for (const v1::ChangeRange& range : request.ranges()) {
      if (!PrefixRange(spec.output.prefix).Overlaps(ToKeyRange(range.range()))) continue;
      std::string message = absl::StrCat(spec.standing ? "continuous job " : "job ", id.value(),
                                         " is going to replace all keys with the prefix ",
                                         Printable(spec.output.prefix), ": see kvctl job cancel");
      return spec.standing ? absl::FailedPreconditionError(message)
                           : ConflictError(spec.output.prefix, message);
    }
  }
  return absl::OkStatus();
}

}  // namespace kvd::node
