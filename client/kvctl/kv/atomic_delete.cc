#include "client/kvctl/kv/atomic_delete.h"

#include <unistd.h>

#include <algorithm>
#include <future>
#include <string>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "client/kvctl/common/cancel_on_signal.h"
#include "client/kvctl/common/undo_hint.h"
#include "client/kvctl/transfer/restore_checks.h"
#include "client/lib/connection/caller.h"
#include "client/tools/atomic/atomic_change.h"
#include "client/tools/backup/source.h"
#include "client/tools/tables/descriptors.h"
#include "kvd/v1/controller.grpc.pb.h"

namespace kvd::kvctl {
namespace {

// The history must outlast the count, which reads the state before the commit.
constexpr uint64_t kCountSeconds = 600;

// False also if the user may not list the settings.
bool HasShortHistory(client::AnyStore* stores) {
  auto listed = client::CallIfMonitor(stores, &v1::Controller::Stub::ListSettings);
  return listed.ok() &&
         std::none_of(listed->settings().begin(), listed->settings().end(), [](const auto& one) {
           return (one.name() == "undo-window-s" || one.name() == "history-retention-s") &&
                  one.value() >= kCountSeconds;
         });
}

std::optional<uint64_t> CountDeleted(Client* client, const std::vector<KeyRange>& parts,
                                     uint64_t committed) {
  uint64_t keys = 0;
  for (const KeyRange& part : parts) {
    absl::StatusOr<uint64_t> counted = CountKeysIn(client, part, committed - 1);
    if (!counted.ok()) {
      std::cerr << "kvctl: warning: the keys are deleted, but could not be counted: "
                << counted.status().message() << "\n";
      return std::nullopt;
    }
    keys += *counted;
  }
  return keys;
}

absl::StatusOr<BulkResult> CommitDeletion(Bulk* bulk, const KeyRange& range,
                                          const CancelOnSignal& cancel) {
  backup::AtomicChange change{
      .range = range, .replace = true, .options = {.kind = "delete", .cancel = cancel.flag()}};
  auto no_rows = [](uint64_t, const backup::AddRow&) { return absl::OkStatus(); };
  absl::StatusOr<BulkResult> result = backup::RunAtomicChange(bulk, change, no_rows);
  if (!result.ok()) cancel.ExitIfInterrupted(result.status());
  return result;
}

}  // namespace

std::optional<DeletedRange> DeleteAtomically(Context& context, const KeyRange& range, bool count) {
  std::vector<KeyRange> parts = backup::BulkPartsOf(range);
  Client* client = OrFail(context.client());
  client::AnyStore stores = context.stores();
  if (parts.empty()) return std::nullopt;
  std::unique_ptr<Bulk> bulk = OrFail(context.bulk());
  absl::Status supported = bulk->CheckSupported();
  if (absl::IsUnimplemented(supported)) return std::nullopt;
  OrFail(supported);
  if (count && absl::IsPermissionDenied(tables::HasKeys(client, range).status()))
    return std::nullopt;
  std::string pin = absl::StrCat("delete-", getpid());
  bool pinned =
      count && HasShortHistory(&stores) && backup::PinHistory(&stores, pin, 0, kCountSeconds).ok();
  absl::Cleanup release = [&] {
    if (pinned) backup::PinHistory(&stores, pin, 0, 0).IgnoreError();
  };
  CancelOnSignal cancel;
  absl::StatusOr<BulkResult> committed = CommitDeletion(bulk.get(), range, cancel);
  if (absl::IsResourceExhausted(committed.status())) {
    // Ordinary deletes are accepted on a full disk.
    std::cerr << "kvctl: warning: the bulk change was refused, so ordinary writes delete the keys: "
              << committed.status().message() << "\n";
    return std::nullopt;
  }
  BulkResult change = OrFail(committed);
  DeletedRange deleted{.committed = change.timestamp, .undo_window = change.undo_window};
  uint64_t etcd_keys = 0;
  if (std::optional<KeyRange> etcd = backup::EtcdPartOf(range)) {
    // An undo to the timestamp before the commit must find these keys too.
    backup::AdvanceGroups(&stores, change.timestamp, etcd).IgnoreError();
    etcd_keys = OrFail(client->DeleteRange(etcd->start, etcd->end)).deleted;
  }
  deleted.single_change = etcd_keys == 0;
  auto counted = std::async(std::launch::async, [&] {
    return count ? CountDeleted(client, parts, change.timestamp) : std::nullopt;
  });
  while (!*cancel.flag() &&
         counted.wait_for(std::chrono::milliseconds(20)) == std::future_status::timeout) {
  }
  if (*cancel.flag())
    PrintUndoHint(context, range, change.timestamp, change.undo_window, deleted.single_change);
  cancel.ExitIfInterrupted(absl::OkStatus());
  deleted.keys = counted.get();
  if (deleted.keys) *deleted.keys += etcd_keys;
  return deleted;
}

}  // namespace kvd::kvctl
