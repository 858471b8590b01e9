#include "client/tools/targets/deep_verification.h"

#include <algorithm>
#include <random>

#include "absl/cleanup/cleanup.h"
#include "absl/strings/str_cat.h"
#include "client/tools/backup/history.h"
#include "client/tools/backup/source.h"
#include "kvd/v1/backups.grpc.pb.h"
#include "proto/archive/chain_hasher.h"
#include "proto/archive/parallel.h"

namespace kvd::backup {
namespace {

constexpr size_t kHashRangesMax = 16;
constexpr size_t kHashThreads = 7;
// Renewed before each task, which lasts about ten seconds.
constexpr uint64_t kHashPinSeconds = 60;

absl::StatusOr<bool> IsOfThisHistory(const Link& link, client::AnyStore* stores) {
  auto history = History::Fetch(stores, link.manifest.pin());
  if (!history.ok()) return history.status();
  if (IsLocal(link.manifest)) return history->CheckIncludes(link).ok();
  return history->record().nonce() == link.manifest.history().nonce() &&
         history->record().recovered_at() == link.manifest.history().recovered_at();
}

// A manifest with only `timestamp` and `hashes`. OUT_OF_RANGE if the history is gone.
absl::StatusOr<Manifest> HashCluster(uint64_t at, StoreTasks* tasks) {
  auto parts = LocateParts(tasks->stores());
  if (!parts.ok()) return parts.status();
  Manifest hashes;
  hashes.set_timestamp(at);
  const size_t count = std::min(parts->size(), kHashRangesMax);
  for (size_t i = 0; i < count; ++i) {
    v1::KeyRange* keys = hashes.add_hashes()->mutable_keys();
    keys->set_start((*parts)[i * parts->size() / count].start());
    keys->set_end((*parts)[(i + 1) * parts->size() / count - 1].end());
  }
  const std::string pin = absl::StrCat("verify-", absl::Hex(std::random_device()()));
  absl::Cleanup release = [&] { PinHistory(tasks->stores(), pin, 0, 0).IgnoreError(); };
  absl::Status status = ForEachInParallel(count, kHashThreads, [&](size_t i) {
    internal::v1::RangeHash* range = hashes.mutable_hashes(static_cast<int>(i));
    internal::v1::BackupTask task;
    task.mutable_hash()->set_timestamp(at);
    internal::v1::BackupPart* part = task.mutable_hash()->mutable_part();
    *part->mutable_keys() = range->keys();
    while (!part->done()) {
      absl::Status pinned = PinHistory(tasks->stores(), pin, at, kHashPinSeconds).status();
      auto result = pinned.ok() ? tasks->Run(task) : pinned;
      if (!result.ok()) return result.status();
      *part = result->part();
    }
    *range->mutable_hash() = part->hash();
    return absl::OkStatus();
  });
  if (!status.ok()) return status;
  return hashes;
}

// Those of the last verification up to `at`, or else of the full backup.
absl::StatusOr<Manifest> RecordedHashes(const Link& full, uint64_t at) {
  ObjectStore* objects = full.archive.objects.get();
  auto names =
      full.chain == 0 ? std::vector<std::string>() : objects->List(HashFolder(full.chain), "");
  if (!names.ok()) return names.status();
  for (auto name = names->rbegin(); name != names->rend(); ++name) {
    if (TimestampIn(*name, "") == 0 || TimestampIn(*name, "") > at) continue;
    const std::string object = HashFolder(full.chain) + *name;
    absl::StatusOr<std::string> bytes = ReadObject(objects, object);
    if (!bytes.ok()) return bytes.status();
    return DecodeManifest(*bytes, objects->PathOf(object), full.archive.keys.get());
  }
  return full.manifest;
}

absl::StatusOr<std::vector<Hash>> HashChainHere(const std::vector<Link>& chain,
                                                const Manifest& expected) {
  std::vector<KeyRange> ranges;
  for (const auto& range : expected.hashes())
    ranges.push_back({range.keys().start(), range.keys().end()});
  ChainHasher hasher(chain, expected.timestamp(), std::move(ranges));
  while (!hasher.done()) {
    absl::Status read = hasher.Step().status();
    if (!read.ok()) return read;
  }
  return hasher.hashes();
}

absl::StatusOr<std::vector<Hash>> HashChainOnStores(const std::string& target, uint64_t chain,
                                                    const Manifest& expected, StoreTasks* tasks) {
  internal::v1::BackupTask base;
  base.set_target(target);
  base.mutable_hash()->set_chain(chain);
  base.mutable_hash()->set_timestamp(expected.timestamp());
  base.mutable_hash()->set_verification(std::random_device()() | 1);
  std::vector<Hash> hashes(expected.hashes().size());
  absl::Status status = ForEachInParallel(hashes.size(), kHashThreads, [&](size_t i) {
    internal::v1::BackupTask task = base;
    *task.mutable_hash()->mutable_part()->mutable_keys() =
        expected.hashes(static_cast<int>(i)).keys();
    auto result = tasks->Run(std::move(task));
    if (result.ok()) hashes[i] = result->part().hash();
    return result.status();
  });
  if (!status.ok()) return status;
  return hashes;
}

// A rollback keeps the nonce, but takes the schedule's record back to before the lost backups.
absl::StatusOr<bool> IsRecorded(const Link& link, client::AnyStore* stores) {
  auto list = stores->Call(&v1::Backups::Stub::ListSchedules, {});
  if (!list.ok()) return list.status();
  return std::any_of(list->schedules().begin(), list->schedules().end(), [&link](const auto& one) {
    bool failed = one.verification().chain() == link.chain && !one.verification().error().empty();
    bool current = link.chain == one.chain() || link.chain == one.last_full();
    return failed || (current && link.timestamp <= one.restorable());
  });
}

absl::StatusOr<DeepVerification> CompareChain(const std::vector<Link>& chain, uint64_t at,
                                              const std::string& target, bool use_cluster,
                                              StoreTasks* tasks) {
  absl::StatusOr<Manifest> expected =
      use_cluster ? HashCluster(at, tasks) : absl::OutOfRangeError("");
  const bool live = expected.ok();
  if (absl::IsOutOfRange(expected.status())) expected = RecordedHashes(chain.front(), at);
  if (!expected.ok()) return expected.status();
  if (expected->hashes().empty()) {
    return absl::FailedPreconditionError(absl::StrCat(
        chain.front().path, " has no hashes, because an older kvctl made it, and the cluster does ",
        "not have its history at ", TimeOf(at), "; without --deep, the checksums are verified"));
  }
  const bool on_stores = !target.empty() && chain.front().chain != 0;
  auto found = on_stores ? HashChainOnStores(target, chain.front().chain, *expected, tasks)
                         : HashChainHere(chain, *expected);
  if (!found.ok()) return found.status();
  DeepVerification done{expected->timestamp(), live, found->size()};
  absl::Status status;
  for (size_t i = 0; i < found->size(); ++i) {
    const internal::v1::RangeHash& range = expected->hashes(static_cast<int>(i));
    status.Update(CompareHashes(range.keys(), done.timestamp, (*found)[i], range.hash()));
    done.keys += range.hash().rows();
  }
  for (const Link& link : chain) {
    if (status.ok() && on_stores && link.manifest.after() >= done.timestamp)
      status = VerifyRows(link);
  }
  if (!status.ok()) return status;
  return done;
}

}  // namespace

absl::StatusOr<DeepVerification> VerifyDeeply(const std::vector<Link>& chain, uint64_t at,
                                              const std::string& target, StoreTasks* tasks) {
  absl::StatusOr<bool> own = IsOfThisHistory(chain.back(), tasks->stores());
  if (!own.ok()) return own.status();
  absl::StatusOr<DeepVerification> done = CompareChain(chain, at, target, *own, tasks);
  if (!absl::IsDataLoss(done.status()) || !*own || IsLocal(chain.back().manifest)) return done;
  // A backup of a history that was rolled back differs from the cluster without being defective.
  own = IsRecorded(chain.back(), tasks->stores());
  if (!own.ok() || *own) return done;
  auto recorded = CompareChain(chain, at, target, /*use_cluster=*/false, tasks);
  if (recorded.ok()) recorded->difference = std::string(done.status().message());
  return recorded;
}

}  // namespace kvd::backup
