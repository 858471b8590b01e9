#include "client/tools/targets/target_checks.h"

#include <algorithm>
#include <random>

#include "absl/strings/str_cat.h"
#include "client/tools/targets/remote_archive.h"
#include "proto/archive/parallel.h"
#include "proto/types/error.h"
#include "proto/types/error_rules.h"

namespace kvd::backup {
namespace {

std::string KeyText(const std::string& id) {
  return id.empty() ? "no backup key" : "the backup key of ID " + id;
}

// Returns the stores that respond.
absl::StatusOr<std::vector<uint64_t>> CompareKeys(const std::shared_ptr<StoreTasks>& tasks,
                                                  const std::string& target, TargetCheck* check) {
  std::vector<uint64_t> responding;
  std::string first_key;
  for (uint64_t store : tasks->store_ids()) {
    absl::StatusOr<std::string> key = OpenRemoteArchive(tasks, target, store).keys->KeyId();
    if (ShouldChangeStore(key.status())) {
      check->warnings.push_back(
          absl::StrCat("store ", store, " does not respond, and was not checked"));
      continue;
    }
    if (!key.ok()) return key.status();
    if (responding.empty()) first_key = *key;
    responding.push_back(store);
    if (*key == first_key) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("store ", store, " has ", KeyText(*key), ", but store ", responding[0],
                     " has ", KeyText(first_key), ": all need the same first key"));
  }
  check->encrypted = !first_key.empty();
  return responding;
}

// `probe` is an object that another store has written.
absl::Status CheckSeesProbe(const Archive& own, uint64_t store, const std::string& probe) {
  absl::Status status = own.objects->Get(probe, 0, 1).status();
  if (!absl::IsNotFound(status)) return status;
  return absl::FailedPreconditionError(
      absl::StrCat(own.objects->PathOf(""), " is not shared by all stores: store ", store,
                   " does not see a file that another store has written there"));
}

}  // namespace

absl::StatusOr<std::vector<std::string>> ExcludeUnfitStores(
    const std::shared_ptr<StoreTasks>& tasks, const std::string& target) {
  constexpr size_t kExtraThreads = 15;
  const std::vector<uint64_t> stores = tasks->store_ids();
  std::vector<absl::StatusOr<bool>> filled(stores.size());
  ForEachInParallel(stores.size(), kExtraThreads, [&](size_t i) {
    auto names = OpenRemoteArchive(tasks, target, stores[i]).objects->List("", "");
    filled[i] = names.ok() ? absl::StatusOr<bool>(!names->empty()) : names.status();
    return absl::OkStatus();
  }).IgnoreError();
  std::vector<std::string> warnings;
  if (std::none_of(filled.begin(), filled.end(), [](const auto& one) { return one.ok(); })) {
    for (const absl::StatusOr<bool>& one : filled) {
      if (!ShouldChangeStore(one.status())) return one.status();
    }
    return warnings;
  }
  bool any = std::any_of(filled.begin(), filled.end(),
                         [](const auto& one) { return one.value_or(false); });
  for (size_t i = 0; i < stores.size(); ++i) {
    // A folder that is missing on a store which returns later would look empty.
    bool waits = ShouldChangeStore(filled[i].status()) && !target.starts_with("file:");
    if (waits || (filled[i].ok() && *filled[i] == any)) continue;
    tasks->Exclude(stores[i]);
    absl::string_view why = filled[i].status().message();
    if (filled[i].ok()) why = "it finds the target empty, unlike other stores";
    // The error begins with the address of the store that relayed the request.
    if (ReasonOf(filled[i].status()) == ErrorReason::kUnreachable)
      why.remove_prefix(why.find(": ") + 2);
    warnings.push_back(absl::StrCat("store ", stores[i], " is not used: ", why));
  }
  return warnings;
}

absl::StatusOr<TargetCheck> CheckKeysOfStores(const std::shared_ptr<StoreTasks>& tasks,
                                              const std::string& target) {
  TargetCheck check;
  absl::Status status = CompareKeys(tasks, target, &check).status();
  if (!status.ok()) return status;
  return check;
}

absl::StatusOr<TargetCheck> CheckTargetOnAllStores(const std::shared_ptr<StoreTasks>& tasks,
                                                   const std::string& target,
                                                   const internal::v1::BackupTask::Prepare& claim) {
  TargetCheck check;
  auto stores = CompareKeys(tasks, target, &check);
  if (!stores.ok()) return stores.status();
  const std::string probe = absl::StrCat(kProbePrefix, absl::Hex(std::random_device()()));
  std::vector<Archive> writers;
  std::vector<std::string> probes;  // one for each store, because a bucket may forbid overwrites
  absl::Status status;
  for (uint64_t store : *stores) {
    Archive own = OpenRemoteArchive(tasks, target, store);
    if (!writers.empty()) status = CheckSeesProbe(own, store, probes[0]);
    probes.push_back(absl::StrCat(probe, "-", store));
    if (status.ok()) status = own.objects->Put(probes.back(), "kvd");
    if (!status.ok()) break;
    writers.push_back(own);
  }
  if (status.ok() && !writers.empty()) status = writers[0].objects->List("", "").status();
  absl::Status deleted = writers.empty() ? absl::OkStatus() : writers[0].objects->Delete(probes);
  if (!deleted.ok())
    check.warnings.push_back(absl::StrCat("the stores cannot delete backups: ", deleted.message()));
  internal::v1::BackupTask task;
  task.set_target(target);
  *task.mutable_prepare() = claim;
  if (status.ok()) status = tasks->Run(task).status();
  if (!status.ok()) return status;
  return check;
}

}  // namespace kvd::backup
