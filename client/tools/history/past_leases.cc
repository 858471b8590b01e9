#include "client/tools/history/past_leases.h"

#include <utility>

#include "client/tools/backup/source.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/etcd_lock_keys.h"
#include "proto/types/lease_records.h"

namespace kvd::history {

absl::Status PastLeases::ReadRecords() {
  backup::Manifest snapshot;
  snapshot.set_timestamp(timestamp_);
  const KeyRange range{lease::LeasesPrefix(), PrefixEnd(lease::LeasesPrefix())};
  auto take = [this](const backup::Rows& page, const std::optional<std::string>& /*resume*/) {
    for (const backup::Row& row : page.rows()) {
      auto attached = lease::ParseRecordKey(row.key());
      if (!attached || attached->key.empty()) continue;
      // A record outlives the attachment if the key is put again with another lease.
      Record& newest = records_[attached->key];
      if (row.version().version() > newest.version)
        newest = {row.version().version(), attached->lease};
    }
    return absl::OkStatus();
  };
  absl::Status read = backup::FetchKeys(stores_, snapshot, range, take);
  return absl::IsPermissionDenied(read) ? absl::OkStatus() : read;
}

absl::StatusOr<PastLeases::Holder> PastLeases::HolderOf(const std::string& key) {
  if (!std::exchange(has_read_, true)) {
    absl::Status read = ReadRecords();
    if (!read.ok()) return read;
  }
  auto record = records_.find(key);
  if (record == records_.end()) return Holder();
  uint64_t id = record->second.lease;
  if (!alive_.contains(id)) {
    auto leases = client_->Leases(id);
    if (!leases.ok()) return leases.status();
    alive_[id] = !leases->empty() && leases->front().ttl.count() != 0;
  }
  return Holder{id, alive_[id]};
}

absl::StatusOr<bool> PastLeases::IsEtcdLock(std::string_view key, const KeyState& state) const {
  if (!state.leased || !IsInEtcdRegion(key) || !LeaseInEtcdLockKey(key)) return false;
  backup::Manifest snapshot;
  snapshot.set_timestamp(state.version);
  int64_t lease = 0;
  auto take = [&lease](const backup::Rows& page, const std::optional<std::string>& /*resume*/) {
    for (const backup::Row& row : page.rows()) lease = row.version().etcd_lease().id();
    return absl::OkStatus();
  };
  absl::Status read =
      backup::FetchKeys(stores_, snapshot, {std::string(key), std::string(key) + '\0'}, take);
  if (read.ok()) return IsEtcdLockKey(key, lease);
  if (absl::IsPermissionDenied(read)) return true;
  return read;
}

}  // namespace kvd::history
