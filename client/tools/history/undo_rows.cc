#include "client/tools/history/undo_rows.h"

#include "client/tools/history/undo_rule.h"
#include "proto/collection/keys.h"
#include "proto/types/etcd_keyspace.h"
#include "proto/types/timestamp.h"

namespace kvd::history {
namespace {

BulkRow EarlierRow(const ChangedKey& changed) {
  return {.key = changed.key,
          .value = changed.before->value,
          .expires_at_ms = MillisOf(Timestamp(changed.before->expires_at))};
}

}  // namespace

void UndoCounts::Skip(std::string_view key, const char* reason) {
  ++skipped;
  if (first_skipped.size() < kNamedMax) first_skipped.push_back({std::string(key), reason});
}

void UndoCounts::Add(const UndoCounts& other) {
  written += other.written;
  deleted += other.deleted;
  skipped += other.skipped;
  revived_items += other.revived_items;
  for (const SkippedKey& key : other.first_skipped) {
    if (first_skipped.size() < kNamedMax) first_skipped.push_back(key);
  }
}

void UndoRows::AddSinglePut(const ChangedKey& changed, uint64_t lease) {
  single_puts_.push_back({std::string(changed.key), std::string(changed.before->value),
                          changed.before->expires_at, lease,
                          changed.after ? changed.after->version : 0,
                          changed.after ? changed.after->value.size() : 0});
}

absl::Status UndoRows::RevertLeased(const ChangedKey& changed) {
  auto holder = leases_->HolderOf(std::string(changed.key));
  if (!holder.ok()) return holder.status();
  if (holder->alive) {
    AddSinglePut(changed, *holder->lease);
  } else if (holder->lease) {
    counts_.Skip(changed.key, "its lease has ended");
  } else {
    counts_.Skip(changed.key, IsInEtcdRegion(changed.key)
                                  ? "it had a lease of etcd's API"
                                  : "it had a lease, which only the role admin can look up");
  }
  return absl::OkStatus();
}

absl::Status UndoRows::Revert(const ChangedKey& changed, uint64_t now, const backup::AddRow& add) {
  UndoAction action = UndoActionFor(changed, now);
  if (changed.after && action != UndoAction::kNone && action != UndoAction::kKeepLater) {
    absl::StatusOr<bool> holds_lock = leases_->IsEtcdLock(changed.key, *changed.after);
    if (!holds_lock.ok()) return holds_lock.status();
    if (*holds_lock) action = UndoAction::kKeepLock;
  }
  switch (action) {
    case UndoAction::kNone: break;
    case UndoAction::kKeepLater:
      counts_.Skip(changed.key, "it was written again after --until");
      break;
    case UndoAction::kKeepLock:
      counts_.Skip(changed.key, "it belongs to a holder or waiter of a lock");
      break;
    case UndoAction::kKeepCounter:
      counts_.Skip(changed.key, "it is the counter of a lock or queue, which is never lowered");
      break;
    case UndoAction::kPutWithLease: return RevertLeased(changed);
    case UndoAction::kExpire:
      counts_.Skip(changed.key, "its expiry time has passed");
      if (collections::HasRecordForm(changed.key)) {
        counts_.deleted += changed.after ? 1 : 0;
        return add(EarlierRow(changed));
      }
      if (!changed.after) break;
      [[fallthrough]];
    case UndoAction::kDelete: return Delete(changed.key, add);
    case UndoAction::kPut:
      // etcd's keyspace is written in batches, which have no TTLs.
      if (changed.before->expires_at != 0 && IsInEtcdRegion(changed.key)) {
        AddSinglePut(changed, 0);
        break;
      }
      ++counts_.written;
      return add(EarlierRow(changed));
  }
  return absl::OkStatus();
}

}  // namespace kvd::history
