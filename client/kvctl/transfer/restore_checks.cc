#include "client/kvctl/transfer/restore_checks.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/common/ask_stores.h"
#include "client/kvctl/text/format.h"
#include "kvd/v1/controller.grpc.pb.h"

namespace kvd::kvctl {
namespace {

// The bytes that a store can write before it refuses data.
uint64_t UsableBytes(const v1::StatusResponse& store) {
  if (store.disk_state() > v1::StatusResponse::DISK_OK) return 0;
  // A store resumes at `disk_needed_bytes`, a quarter above the mark at which it stops.
  uint64_t mark = store.disk_needed_bytes() / 5 * 4;
  return store.disk_free_bytes() - std::min(store.disk_free_bytes(), mark);
}

// By store id. For a store that this client can't reach, its last report to the controller counts.
absl::StatusOr<std::map<uint64_t, uint64_t>> UsableBytesByStore(const Context& context,
                                                                client::AnyStore* stores) {
  constexpr uint64_t kReportAgeMillisMax = 10'000;
  auto listed = stores->Call(&v1::Controller::Stub::ListStores, {});
  if (!listed.ok()) return listed.status();
  auto members = stores->Call(&v1::Cluster::Stub::Members, {});
  if (!members.ok()) return members.status();
  StoreAnswers statuses = AskStatus(context, *members);
  std::map<uint64_t, uint64_t> usable;
  for (const auto& store : listed->stores()) {
    uint64_t id = store.store().store_id();
    auto status = statuses.find(id);
    if (status != statuses.end() && status->second.ok()) {
      usable[id] = UsableBytes(*status->second);
    } else if (store.disk_size() != 0 && store.silent_ms() < kReportAgeMillisMax) {
      usable[id] = store.disk_free();
    }
  }
  return usable;
}

}  // namespace

absl::StatusOr<std::optional<std::string>> FirstKeyIn(Client* client, const KeyRange& range) {
  // A scan without a limit asks all groups before its first page.
  auto scanner = client->Scan({.start = range.start, .end = range.end, .keys_only = true});
  if (scanner->Next()) return std::optional(scanner->key());
  if (!scanner->status().ok()) return scanner->status();
  return std::optional<std::string>();
}

absl::StatusOr<uint64_t> CountKeysIn(Client* client, const KeyRange& range, uint64_t at) {
  ScanOptions options{.start = range.start, .end = range.end, .count_only = true};
  if (at != 0) options.read = {.consistency = Consistency::kSnapshot, .timestamp = at};
  auto scanner = client->Scan(options);
  while (scanner->Next()) {
  }
  if (!scanner->status().ok()) return scanner->status();
  return scanner->count();
}

absl::Status CheckSparesOwnLock(Client* client, const KeyRange& range) {
  const char* key = std::getenv("KVD_LOCK_KEY");
  if (key == nullptr || *key == '\0' || !range.Contains(std::string(key))) return absl::OkStatus();
  // The lock may be in another cluster.
  auto holder = client->Get(key);
  if (!holder.ok() || !holder->has_value()) return holder.status();
  return absl::FailedPreconditionError(absl::StrCat(
      "this restore runs under the lock ", Escape(key),
      ", and would be terminated when it deletes that key; nothing was changed. Run it without "
      "kvctl lock, or use a lock outside of the --prefix or --range to restore"));
}

absl::Status CheckFreeSpace(const Context& context, uint64_t bytes) {
  constexpr size_t kStoresNamedMax = 8;
  client::AnyStore stores = context.stores();
  auto usable = UsableBytesByStore(context, &stores);
  if (!usable.ok()) return usable.status();
  auto settings = stores.Call(&v1::Controller::Stub::ListSettings, {});
  if (!settings.ok()) return settings.status();
  uint64_t replicas = usable->size();
  for (const auto& setting : settings->settings()) {
    if (setting.name() == "replicas") replicas = std::min(replicas, setting.value());
  }
  uint64_t capacity = 0;
  std::vector<std::string> short_stores;
  for (const auto& [id, free] : *usable) {
    // A store holds at most one replica of a key.
    capacity += std::min(free, bytes);
    if (free < bytes && short_stores.size() < kStoresNamedMax)
      short_stores.push_back(absl::StrCat("store ", id, " can accept ", HumanBytes(free)));
  }
  if (capacity >= bytes * replicas) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(
      "not enough disk space: the restore writes ", HumanBytes(bytes), " to each of ", replicas,
      " replicas, but ", absl::StrJoin(short_stores, ", "),
      "; nothing was changed. Deleted keys occupy space until the retention has passed. "
      "--skip-space-check restores anyway"));
}

}  // namespace kvd::kvctl
