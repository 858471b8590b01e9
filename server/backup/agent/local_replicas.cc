#include "server/backup/agent/local_replicas.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/own_keys.h"
#include "proto/types/timestamp_text.h"

namespace kvd::backup {
namespace {

// An iterator over few SST files is faster.
constexpr size_t kShardsPerView = 4;

}  // namespace

absl::StatusOr<std::optional<ReplicaView>> LocalReplicas::Open(const KeyRange& range,
                                                               Timestamp from, Timestamp at) const {
  for (const auto& [id, local] : groups_->all()) {
    if (local.machine != nullptr) continue;
    const shard::DataGroup& group = *local.group;
    const shard::GroupMeta& meta = group.meta();
    KeyRange served = meta.shards.ServedStart(range, kShardsPerView);
    if (served.Empty()) continue;
    if (from < meta.floor) {
      return absl::OutOfRangeError(absl::StrCat("the history of group ", id.value(), " begins at ",
                                                TimeText(meta.floor), ", after ", TimeText(from)));
    }
    // Outputs and transactions in progress will write versions with past timestamps.
    if (at > std::min({meta.clock, meta.outputs.SettledUpto(served),
                       meta.transactions.SettledUpto(served)}))
      return std::nullopt;
    ReplicaView view{{id, group.state_version()}, served, group.Freeze(), meta.outputs.overlay()};
    if (view.state == nullptr) return std::nullopt;
    view.etcd_ttls.reserve(meta.etcd.leases.size());
    for (const auto& [lease, record] : meta.etcd.leases)
      view.etcd_ttls.emplace_back(lease, record.ttl_s);
    return view;
  }
  return absl::UnavailableError("no replica here serves the key " + Printable(range.start));
}

void LocalReplicas::AdvanceClock(const std::string& key, Timestamp at) const {
  service::RequestItem item;
  v1::ScanRequest* scan = item.mutable_scan();
  scan->mutable_range()->set_start(std::max(key, std::string(1, '\0')));
  scan->mutable_range()->set_end(scan->range().start() + '\0');
  scan->set_own_keys(IsOwnKey(key));
  scan->set_keys_only(true);
  scan->mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
  scan->mutable_read()->set_timestamp(at.value());
  dispatcher_->Execute(std::move(item), [](const service::ResponseItem&) {});
}

absl::Status LocalReplicas::Confirm(const ReplicaView::Source& source,
                                    const absl::Status& read) const {
  const node::LocalGroup* local = groups_->Find(source.group);
  if (local == nullptr || local->group->state_version() != source.state_version) {
    return absl::UnavailableError(absl::StrCat("the replica of group ", source.group.value(),
                                               " was replaced while it was read"));
  }
  if (!absl::IsDataLoss(read)) return read;
  return absl::UnavailableError(local->group->Unreadable(read).message());
}

}  // namespace kvd::backup
