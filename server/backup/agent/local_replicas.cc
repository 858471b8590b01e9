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

absl::Status CheckHistory(const shard::DataGroup& group, Timestamp from) {
  const Timestamp floor = group.meta().floor;
  if (from >= floor) return absl::OkStatus();
  return absl::OutOfRangeError(absl::StrCat("the history of group ", group.group().value(),
                                            " begins at ", TimeText(floor), ", after ",
                                            TimeText(from)));
}

absl::StatusOr<shard::DataGroup*> LocalReplicas::Leading(GroupId group) const {
  const node::LocalGroup* local = groups_->Find(group);
  if (local != nullptr && local->machine == nullptr && local->group->leads())
    return local->group.get();
  return absl::UnavailableError(absl::StrCat("group ", group.value(), " has another leader"));
}

absl::StatusOr<std::optional<ReplicaView>> LocalReplicas::Open(const KeyRange& range,
                                                               Timestamp from, Timestamp at) const {
  for (const auto& [id, local] : groups_->all()) {
    if (local.machine != nullptr) continue;
    const shard::DataGroup& group = *local.group;
    const shard::GroupMeta& meta = group.meta();
    KeyRange served = meta.shards.ServedStart(range, kShardsPerView);
    if (served.Empty()) continue;
    if (absl::Status kept = CheckHistory(group, from); !kept.ok()) return kept;
    if (at > meta.SettledUpto(served)) return std::nullopt;
    ReplicaView view{{id, group.state_version()}, served, group.Freeze(), meta.outputs.overlay()};
    if (view.state == nullptr) return std::nullopt;
    view.etcd_ttls = etcd::TtlsOf(meta.etcd);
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
